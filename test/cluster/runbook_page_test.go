//go:build e2e && nightly

package cluster

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// runbook holds the commands in the code blocks of a page in docs/operations. The tests replace only example paths, names and addresses.
// A command that its test does not run fails that test.
type runbook struct {
	t        *testing.T
	commands []string
	used     map[string]bool
	dir      string   // the operator's working directory, which also stands for /backup
	examples []string // pairs of an example value and its replacement
}

var commandPattern = regexp.MustCompile(`(?m)^ *(?:\$ )?((?:\w+=\S+ )?(?:trunkline|cp|rm|mv|mkdir|cd) .*?)(?: +#.*)?$`)

// openRunbook reads the part of a page between two headings. An empty heading stands for the page's start or end.
func openRunbook(t *testing.T, name, start, end string) *runbook {
	t.Parallel()
	data, err := os.ReadFile(filepath.Join("../../docs/operations", name))
	harness.Check(t, err)
	text := strings.ReplaceAll(string(data), "\\\n", "")
	find := func(heading string) int {
		i := strings.Index(text, "\n"+heading+"\n")
		if i < 0 {
			t.Fatalf("%s has no heading %q", name, heading)
		}
		return i
	}
	if start != "" {
		text = text[find(start):]
	}
	if end != "" {
		text = text[:find(end)]
	}

	p := &runbook{t: t, used: map[string]bool{}, dir: t.TempDir()}
	for i, block := range strings.Split(text, "```") {
		for _, match := range commandPattern.FindAllStringSubmatch(block, -1) {
			if i%2 == 1 {
				p.commands = append(p.commands, match[1])
			}
		}
	}
	t.Cleanup(func() {
		for _, command := range p.commands {
			if !p.used[command] && !t.Failed() {
				t.Errorf("%s has a command that the test does not run: %s", name, command)
			}
		}
	})
	return p
}

// command returns the first command that contains part, adapted to a node.
func (p *runbook) command(n *harness.Node, part string) string {
	p.t.Helper()
	i := slices.IndexFunc(p.commands, func(c string) bool { return strings.Contains(c, part) })
	if i < 0 {
		p.t.Fatalf("the page has no command with %q", part)
	}
	p.used[p.commands[i]] = true
	return strings.NewReplacer(append([]string{"/var/lib/trunkline", n.DataDir, "/backup", p.dir}, p.examples...)...).Replace(p.commands[i])
}

// shell runs a command line on a node's machine, and types input at its prompt.
func (p *runbook) shell(n *harness.Node, line, input string) (output string, err error) {
	cmd := exec.Command("bash", "-c", `trunkline() { "$PROGRAM" "$@"; }; `+line)
	cmd.Dir, cmd.Stdin = p.dir, strings.NewReader(input+"\n")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "PROGRAM=" + cmp.Or(n.Binary, harness.Binary(p.t)), "TRUNKLINE_ADMIN=http://" + n.Admin}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// must runs a command line that has to succeed, and to print want.
func (p *runbook) must(n *harness.Node, line, input, want string) string {
	p.t.Helper()
	out, err := p.shell(n, line, input)
	if err != nil || !strings.Contains(out, want) {
		p.t.Fatalf("on %s, %s: %v; want %q in:\n%s", n.Name, line, err, want, out)
	}
	return out
}

// run is like must, for a command of the page.
func (p *runbook) run(n *harness.Node, part, input, want string) string {
	p.t.Helper()
	return p.must(n, p.command(n, part), input, want)
}

func submatch(pattern, text string) string {
	return regexp.MustCompile(pattern).FindStringSubmatch(text)[1]
}

func newListedNode(t *testing.T, name, binary string) *harness.Node {
	n := harness.NewServe(t, "--node-id", name, "--apps", "listed")
	n.Name, n.Binary = name, binary
	return n
}

// invite puts a new invite into the settings of n.
func (p *runbook) invite(member, n *harness.Node) *harness.Node {
	n.Join, n.Env = nil, []string{"TRUNKLINE_JOIN=" + submatch(`(trunkline-invite-\S+)`, p.must(member, "trunkline invite", "", ""))}
	return n
}

// joinAt replaces the value of --join by the address of first, or removes it if first is nil.
func joinAt(n, first *harness.Node) *harness.Node {
	n.Join, n.Env = first, nil
	return n
}

// startCluster starts edge-1 alone, invites edge-2 and edge-3, and creates the app "game" with a webhook.
func (p *runbook) startCluster(binary string) (harness.Cluster, harness.App) {
	nodes := harness.Cluster{newListedNode(p.t, "edge-1", binary).Start()}
	for _, name := range []string{"edge-2", "edge-3"} {
		nodes = append(nodes, p.invite(nodes[0], newListedNode(p.t, name, binary)).Start())
	}
	nodes.WaitHealthy()
	app := harness.NewApp("game")
	harness.Check(p.t, os.WriteFile(filepath.Join(p.dir, "secret"), []byte(app.Secret), 0o600))
	p.must(nodes[1], "trunkline apps create game --secret-file secret", "", "")
	if binary == "" {
		p.must(nodes[1], "trunkline apps webhook set game http://"+nodes[0].IP+":1/hook", "", "")
	}
	return nodes, app
}

// waitForReturn waits until a backend that was started earlier is connected again.
func waitForReturn(t *testing.T, nodes harness.Cluster, app harness.App) {
	t.Helper()
	harness.WaitFor(t, "the backend to return", func() bool {
		return slices.ContainsFunc(nodes, func(n *harness.Node) bool { return n.Backends(app)["b"].Connected })
	})
}

func stopAll(nodes harness.Cluster) {
	for _, n := range nodes.Running() {
		n.Stop()
	}
}
