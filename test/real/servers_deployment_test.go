//go:build e2e

package real

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// serverCommands has the command of each server. The keys are also those of servers_libraries.mjs.
var serverCommands = map[string][]string{
	"y-websocket": {"node", "node_modules/@y/websocket-server/src/server.js"},
	"Hocuspocus":  {"node", "servers_hocuspocus.mjs"},
	"partysocket": {"node", "servers_party.mjs"},
	"graphql-ws":  {"node", "servers_graphql.mjs"},
	"Socket.IO":   {"node", "servers_socketio.mjs"},
	"websockets":  {debianPython, "servers_websockets.py"},
}

// recoveryTimeout ends before the libraries give up on a silent connection, which would hide a fault of the agent.
const recoveryTimeout = 25 * time.Second

// needPackages skips the test unless the npm packages and Python's websockets are installed.
func needPackages(t testing.TB) {
	t.Helper()
	testenv.NeedTools(t, "node", debianPython)
	if _, err := os.Stat("node_modules"); err != nil {
		testenv.SkipOrFail(t, "the npm packages are not installed; run 'make npm'")
	}
	if exec.Command(debianPython, "-c", "import websockets").Run() != nil {
		testenv.SkipOrFail(t, "python3-websockets is not installed")
	}
}

// deployment is one app: machines with a published server, and two clients of its library in one room.
type deployment struct {
	t        testing.TB
	library  string
	app      harness.App
	machines []*machine
	clients  *harness.Process
	input    io.Writer
	reports  eventlog.Log[string]
	edits    int
}

// machine is a server with its agent.
type machine struct {
	t                 testing.TB
	name, library, ip string
	agentArgs         []string
	server, agent     *harness.Process
	serverOutput      *eventlog.Log[string]
}

var localServer = regexp.MustCompile(`localhost:\d+`)

// addMachine starts a server, and `trunkline` with agentArgs, in which a port of localhost stands for that server.
func (d *deployment) addMachine(node *harness.Node, agentArgs []string) {
	m := &machine{t: d.t, name: fmt.Sprint(d.library, "-", len(d.machines)+1), library: d.library, ip: harness.NewIP()}
	for _, arg := range agentArgs {
		m.agentArgs = append(m.agentArgs, localServer.ReplaceAllString(arg, m.ip+":13000"))
	}
	secretFile := filepath.Join(d.t.TempDir(), "app.secret")
	harness.Check(d.t, os.WriteFile(secretFile, []byte(d.app.Secret), 0o600))
	m.agentArgs = append(m.agentArgs, "--name", m.name, "--app-secret-file", secretFile, "--node", node.Tunnel)
	m.startServer()
	m.startAgent()
	d.machines = append(d.machines, m)
}

func (m *machine) startServer() {
	command := serverCommands[m.library]
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "HOST="+m.ip, "PORT=13000")
	m.serverOutput = new(eventlog.Log[string])
	m.server = harness.Start(m.t, m.name+" server", cmd, m.serverOutput.Add)
}

func (m *machine) startAgent() {
	cmd := exec.Command(harness.Binary(m.t), m.agentArgs...)
	cmd.Env = []string{"HOME=" + m.t.TempDir()}
	m.agent = harness.Start(m.t, m.name+" agent", cmd, nil)
}

// repair starts the servers and agents that were killed, and waits until all are ready.
func (d *deployment) repair() {
	d.t.Helper()
	for _, m := range d.machines {
		if !m.server.Running() {
			m.startServer()
		}
		if !m.agent.Running() {
			m.startAgent()
		}
		harness.WaitFor(d.t, m.name+" to be ready", func() bool {
			return len(m.serverOutput.All()) > 0 && strings.Contains(m.agent.Log(), "attached to")
		})
	}
}

// active returns the machine that has the room.
func (d *deployment) active(node *harness.Node) *machine {
	d.t.Helper()
	for _, room := range node.Rooms(d.app) {
		if i := slices.IndexFunc(d.machines, func(m *machine) bool { return m.name == room.BackendName }); i >= 0 {
			return d.machines[i]
		}
	}
	d.t.Fatalf("no agent of %s has a room", d.library)
	return nil
}

func (d *deployment) tokenEnv() string {
	token, err := sdk.IssueToken(sdk.Secret(d.app.Secret), sdk.UserToken{User: "ann"})
	harness.Check(d.t, err)
	return "TOKEN=" + token
}

// startClients runs servers_clients.mjs, which describes the URLs, hosts and env.
func (d *deployment) startClients(urls []string, hosts map[string][]string, env ...string) {
	d.t.Helper()
	addresses, err := json.Marshal(hosts)
	harness.Check(d.t, err)
	cmd := exec.Command("node", append([]string{"servers_clients.mjs", d.library}, urls...)...)
	cmd.Env = slices.Concat(os.Environ(), env, []string{"HOSTS=" + string(addresses)})
	d.input, err = cmd.StdinPipe()
	harness.Check(d.t, err)
	d.clients = harness.Start(d.t, d.library+" clients", cmd, d.reports.Add)
	harness.Go(d.t, func(ctx context.Context) {
		if chans.Wait(ctx, d.clients.Done()) {
			d.reports.Close(errors.New("the clients have exited"))
		}
	})
}

// startEdit lets both clients type a new text.
func (d *deployment) startEdit() {
	d.edits++
	_, err := fmt.Fprintln(d.input, "edit", d.edits)
	harness.Check(d.t, err)
}

// waitEdit returns the time at which each client had the other's new text, and the longer of the clients' own waits since the
// last edit.
func (d *deployment) waitEdit(timeout time.Duration, after string) (at time.Time, backoff time.Duration) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), timeout)
	defer cancel()
	line, err := d.reports.Next(ctx)
	if err != nil {
		d.t.Fatalf("wait for the clients of %s to exchange edits after %s: %v", d.library, after, err)
	}
	var report struct{ At, Backoff int64 }
	harness.Check(d.t, json.Unmarshal([]byte(line), &report))
	return time.UnixMilli(report.At), time.Duration(report.Backoff) * time.Millisecond
}
