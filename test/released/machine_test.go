//go:build e2e

package released

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// machine is a user's computer. It has its own network namespace, so that programs can use the default ports that the docs show.
type machine struct {
	*testing.T
	host *faultnet.Host
	dir  string // the working directory
	env  []string
	node *program
}

// program is a process on a machine.
type program struct {
	*harness.Process
	t      *testing.T
	line   string
	output eventlog.Log[string]
	read   int // the number of output lines that expect has passed
}

// newMachine returns a machine whose PATH has today's trunkline, and then the given directories.
func newMachine(t *testing.T, path ...string) *machine {
	bin := t.TempDir()
	harness.Check(t, os.Symlink(harness.Binary(t), filepath.Join(bin, "trunkline")))
	path = slices.Concat([]string{bin}, path, []string{os.Getenv("PATH")})

	// A node would read the tests' TRUNKLINE_ variables as its own settings.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "TRUNKLINE") })
	env = append(env, "PATH="+strings.Join(path, ":"), "TMPDIR="+t.TempDir(), "XDG_CACHE_HOME="+t.TempDir(), "DATABASE_URL=")
	env = append(env, "npm_config_prefer_offline=true", "npm_config_audit=false", "npm_config_fund=false")
	return &machine{T: t, host: faultnet.New(t, 1, "user").Host("user"), dir: t.TempDir(), env: env}
}

func (m *machine) command(host *faultnet.Host, line string) *exec.Cmd {
	cmd := host.Command("sh", "-ec", line)
	cmd.Dir = m.dir
	cmd.Env = m.env
	return cmd
}

// start runs one command in the background.
func (m *machine) start(line string) *program {
	p := &program{t: m.T, line: line}
	name := filepath.Base(strings.Fields(line)[0])
	p.Process = harness.Start(m.T, name, m.command(m.host, "exec env "+line), p.output.Add)
	return p
}

// run runs a script to its end.
func (m *machine) run(line string) {
	m.Helper()
	m.runOn(m.host, line)
}

// runOnline is like run, but can reach the npm registry.
func (m *machine) runOnline(line string) {
	m.Helper()
	m.runOn(nil, line)
}

func (m *machine) runOn(host *faultnet.Host, line string) {
	m.Helper()
	if out, err := m.command(host, line).CombinedOutput(); err != nil {
		m.Fatalf("%s: %v\n%s", line, err, out)
	}
}

// startNode starts a node, and waits until it is ready.
func (m *machine) startNode(line string) {
	m.Helper()
	m.node = m.start(line + " --log-level info --drain 0s")
	m.awaitPage("http://127.0.0.1:7180/readyz")
}

func (m *machine) awaitPage(url string) {
	m.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: m.host.Dial, DisableKeepAlives: true}, Timeout: harness.Timeout}
	harness.Retry(m, harness.Timeout, func() error {
		response, err := client.Get(url)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", url, response.Status)
		}
		return nil
	})
}

// startBackend starts a backend or an agent, and waits until it has attached to the node.
func (m *machine) startBackend(line string) *program {
	m.Helper()
	attached := func() int { return strings.Count(m.node.Log(), "backend attached") }
	before := attached()
	p := m.start(line)
	harness.WaitFor(m, line+" to attach", func() bool {
		if !p.Running() {
			m.Fatalf("%s exited:\n%s", line, p.Log())
		}
		return attached() > before
	})
	return p
}

func (m *machine) openPage(url string) *harness.Tab {
	return harness.StartBrowserOn(m, m.host, "--no-proxy-server").OpenTab(m, url)
}

// send writes a line to the program's standard input.
func (p *program) send(line string) *program {
	p.t.Helper()
	_, err := fmt.Fprintln(p.Stdin, line)
	harness.Check(p.t, err)
	return p
}

// expect waits for a further line of output that contains text.
func (p *program) expect(text string) *program {
	p.t.Helper()
	_, next, err := p.output.Wait(harness.Context(p.t), p.read, func(line string) bool { return strings.Contains(line, text) })
	if err != nil {
		p.t.Fatalf("%s did not print %q, but:\n%s\n%s", p.line, text, strings.Join(p.output.All(), "\n"), p.Log())
	}
	p.read = next
	return p
}
