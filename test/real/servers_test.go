//go:build e2e

package real

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// realServer is a published server, and the agent's settings for it.
type realServer struct{ library, script, path, onRestart string }

// realServers has the settings that docs/build/agent.md recommends.
var realServers = []realServer{
	{"y-websocket", "node_modules/@y/websocket-server/src/server.js", "/{room}", "keep"},
	{"hocuspocus", "servers_hocuspocus.mjs", "/{room}", "reconnect"},
	{"socket.io", "servers_socketio.mjs", "/socket.io/?EIO=4&transport=websocket", "keep"},
}

// recoveryTimeout ends before the libraries give up on a silent connection, which would hide a fault of the agent.
const recoveryTimeout = 25 * time.Second

func TestServersRecoverBehindTheAgent(t *testing.T) {
	t.Parallel()
	for i, server := range realServers {
		modes := []string{server.onRestart}
		if server.onRestart == "keep" {
			modes = append(modes, "reconnect")
		}
		for j, mode := range modes {
			server.onRestart = mode
			proxyName := proxyNames[(i+j)%len(proxyNames)]
			e := &editors{server: server}
			t.Run(server.library+" "+mode+" "+proxyName, func(t *testing.T) {
				t.Parallel()
				e.startServer(t)
				p := startProxy(t, proxyName, e.startNodeAndAgent(t, behindProxy...))
				e.startClients(t, p.WebSocketURL()+"/agent", "NODE_EXTRA_CA_CERTS="+p.CAFile)
				e.restartServer(t)
			})
		}
	}
}

// BenchmarkRecovery reports the mean time from a killed server's return until a new edit has reached the other client.
// The rounds alternate between clients of the server itself and clients of a node. The target is an extra time of at most 1 s.
// The libraries randomize their delays, so use at least -benchtime 20x.
func BenchmarkRecovery(b *testing.B) {
	for _, server := range realServers {
		b.Run(server.library, func(b *testing.B) {
			direct, relayed := &editors{server: server}, &editors{server: server}
			direct.startServer(b)
			direct.startClients(b, "ws://"+direct.serverAddr())
			relayed.startServer(b)
			relayed.startClients(b, "ws://"+relayed.startNodeAndAgent(b)+"/agent")
			var without, with time.Duration
			for b.Loop() {
				time.Sleep(time.Second) // the agent resets its backoff only after a connection has lasted
				without += direct.restartServer(b)
				with += relayed.restartServer(b)
			}
			b.ReportMetric(0, "ns/op")
			for unit, total := range map[string]time.Duration{"direct-ms": without, "trunkline-ms": with, "extra-ms": with - without} {
				b.ReportMetric(float64(total.Milliseconds())/float64(b.N), unit)
			}
		})
	}
}

// editors is a server with two of its own clients, one of which keeps typing.
type editors struct {
	server  realServer
	ip      string
	process *harness.Process
	input   io.Writer
	arrived eventlog.Log[string]
	edits   int
}

func (e *editors) serverAddr() string { return e.ip + ":13000" }

func (e *editors) startServer(t testing.TB) {
	t.Helper()
	testenv.NeedTools(t, "node")
	if _, err := os.Stat("node_modules"); err != nil {
		testenv.SkipOrFail(t, "the npm packages are not installed; run 'make npm'")
	}
	if e.ip == "" {
		e.ip = harness.NewIP()
	}
	cmd := exec.Command("node", e.server.script)
	cmd.Env = append(os.Environ(), "HOST="+e.ip, "PORT=13000")
	var output eventlog.Log[string]
	e.process = harness.Start(t, "server", cmd, output.Add)
	harness.WaitNext(t, "the server to listen", &output)
}

// startNodeAndAgent returns the node's client address. It does without harness.Node, which benchmarks cannot use.
func (e *editors) startNodeAndAgent(t testing.TB, nodeFlags ...string) string {
	t.Helper()
	start := func(args ...string) *harness.Process {
		cmd := exec.Command(harness.Binary(t), args...)
		cmd.Env = []string{"HOME=" + t.TempDir()}
		return harness.Start(t, args[0], cmd, nil)
	}
	ip := harness.NewIP()
	start(append([]string{"dev", "--bind-addr", ip, "--admin-addr", ip + ":7180"}, nodeFlags...)...)
	agent := start("agent", "--node", ip+":7147", "--on-restart", e.server.onRestart, "ws://"+e.serverAddr()+e.server.path)
	harness.WaitFor(t, "the agent to attach", func() bool { return strings.Contains(agent.Log(), "attached to") })
	return ip + ":8080"
}

func (e *editors) startClients(t testing.TB, url string, env ...string) {
	t.Helper()
	token, err := sdk.IssueToken(sdk.Secret(harness.DevApp.Secret), sdk.UserToken{User: "ann"})
	harness.Check(t, err)
	cmd := exec.Command("node", "servers_clients.mjs", e.server.library, url)
	cmd.Env = append(append(os.Environ(), env...), "TOKEN="+token)
	e.input, err = cmd.StdinPipe()
	harness.Check(t, err)
	harness.Start(t, "clients", cmd, e.arrived.Add)
	e.edit(t, harness.Timeout)
}

// edit returns the time that a new edit takes to reach the other client.
func (e *editors) edit(t testing.TB, timeout time.Duration) time.Duration {
	t.Helper()
	e.edits++
	text, start := fmt.Sprint("edit ", e.edits), time.Now()
	_, err := fmt.Fprintln(e.input, text)
	harness.Check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if _, _, err := e.arrived.Wait(ctx, 0, func(line string) bool { return line == text }); err != nil {
		t.Fatalf("wait for %s to reach the other client: %v", text, err)
	}
	return time.Since(start)
}

// restartServer kills the server and starts it again. It returns the time from then until the clients have recovered.
func (e *editors) restartServer(t testing.TB) time.Duration {
	t.Helper()
	e.process.Kill()
	e.startServer(t)
	return e.edit(t, recoveryTimeout)
}
