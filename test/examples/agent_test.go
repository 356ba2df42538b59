//go:build e2e

package examples

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// agentFixture is one app whose agent and clients use different nodes.
type agentFixture struct {
	*testing.T
	app                   harness.App
	agentNode, clientNode *harness.Node
	serverIP              string
	flags                 []string // of the agents
}

// Rule 34.4: The agent repeats only GET, HEAD and a request that has not reached its server. Such requests and new upgrades
// wait for a server that is down, and follow their room to another agent.
//
// Proves rules 17.1, 17.2, 17.3, 17.4 and 17.8.
func TestAgentAcrossTwoNodes(t *testing.T) {
	nodes := harness.NewCluster(t, 2, harness.NewDev)
	nodes[1].Args = append(nodes[1].Args, "--region", "eu")
	nodes.Start()
	for name, test := range map[string]func(agentFixture){
		"headers":             agentFixture.testHeaders,
		"message types":       agentFixture.testMessageTypes,
		"largest messages":    agentFixture.testLargestMessages,
		"limit of an SDK":     agentFixture.testLimitOfAnSDKBackend,
		"close codes":         agentFixture.testCloseCodes,
		"shutdown":            agentFixture.testShutdown,
		"shutdown backlog":    agentFixture.testShutdownWithBacklog,
		"close at shutdown":   agentFixture.testCloseDuringShutdown,
		"replies at shutdown": agentFixture.testRepliesDuringShutdown,
		"close frames":        agentFixture.testUnchangedCloseFrames,
		"keep-alives":         agentFixture.testKeepAlives,
		"reconnect":           agentFixture.testReconnect,
		"silent server":       agentFixture.testSilentServer,
		"dead server":         agentFixture.testDeadServer,
		"busy shutdown":       agentFixture.testBusyShutdown,
		"Socket.IO variants":  agentFixture.testSocketIOVariants,
		"Socket.IO alone":     agentFixture.testSocketIOWithoutAgent,
		"stale ack":           agentFixture.testStaleSocketIOAck,
		"upgrade at /room/":   agentFixture.testUpgradeAtRoom,
		"kept subprotocol":    agentFixture.testKeptSubprotocol,
		"own host":            agentFixture.testOwnHost,
		"requests":            agentFixture.testRequests,
		"wait for a server":   agentFixture.testWaitForAServer,
		"server wait":         agentFixture.testServerWait,
		"request at shutdown": agentFixture.testRequestsDuringShutdown,
		"ws example":          agentFixture.testWSExample,
		"Socket.IO example":   agentFixture.testSocketIOExample,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(agentFixture{t, harness.NewApp(name), nodes[0], nodes[1], harness.NewIP(), nil})
		})
	}
}

func (f agentFixture) testHeaders() {
	accept := f.startServerAndAgent()
	token, err := sdk.IssueToken(sdk.Secret(f.app.Secret), sdk.UserToken{User: "ann", Name: "Änn B"})
	harness.Check(f.T, err)
	client, server := f.dialWithToken("Café/7?&", token), accept()
	if got, want := server.request.RequestURI, "/rooms/Caf%C3%A9%2F7%3F%26"; got != want {
		f.Errorf("path is %s, want %s", got, want)
	}
	for name, want := range map[string]string{
		"Trunkline-User-Id": "ann", "Trunkline-User-Name": "%C3%84nn%20B", "Trunkline-Room": "Caf%C3%A9%2F7%3F&",
		"Trunkline-Region": "eu", "X-Forwarded-For": client.conn.LocalAddr().(*net.TCPAddr).IP.String(),
	} {
		if got := server.request.Header.Get(name); got != want {
			f.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func (f agentFixture) testMessageTypes() {
	accept := f.startServerAndAgent()
	client, server := f.dial("lobby"), accept()
	largest := strings.Repeat("x", 1<<20)
	for op, payloads := range map[ws.OpCode][]string{ws.OpText: {"", "héllo", largest}, ws.OpBinary: {"", "héllo", "\xff", largest}} {
		for _, payload := range payloads {
			client.send(op, payload)
			server.expect(op, payload)
			server.send(op, payload)
			client.expect(op, payload)
		}
	}
	server.send(ws.OpPing, "ping")
	server.expect(ws.OpPong, "ping")

	sdkClient := f.app.Connect(f.T, sdk.ClientConfig{Addrs: []string{"ws://" + f.clientNode.Client}, Room: "lobby", Token: f.token()})
	server = accept()
	for op, payload := range map[ws.OpCode]string{ws.OpText: "héllo", ws.OpBinary: "\x01\xff"} {
		sdkClient.SendText(f.T, payload)
		server.expect(op, payload)
		server.send(op, payload)
		sdkClient.Expect(f.T, payload)
	}
}

func (f agentFixture) testCloseCodes() {
	accept := f.startServerAndAgent()
	client, server := f.dial("lobby"), accept()
	for _, restartCode := range []ws.StatusCode{1001, 1012} {
		server.send(ws.OpClose, closeBody(restartCode, ""))
		server = accept()
	}
	server.send(ws.OpText, "last")
	server.send(ws.OpClose, closeBody(4711, "Game over"))
	client.expect(ws.OpText, "last")
	client.expect(ws.OpClose, closeBody(4711, "Game over"))

	client, server = f.dial("lobby"), accept()
	harness.Check(f.T, ws.WriteHeader(server.conn, ws.Header{Fin: true, OpCode: ws.OpBinary, Length: 1 << 40}))
	client.expectClose(1009, "The server sent")
	f.dial("forbidden").expectClose(1008, "The server rejected the connection with HTTP 403")
	f.dial("../admin").expectClose(4003, "The room name is a relative path")
}

func (f agentFixture) testWSExample() {
	server, welcome := f.startExampleServer("ws")
	agent := f.startAgent("ws://" + f.serverIP + ":13000/rooms/{room}")
	client := f.dial("lobby")
	client.expect(ws.OpText, welcome)
	f.killServer(server, agent)
	for i := range 100 {
		client.send(ws.OpText, fmt.Sprint(i))
	}
	_, welcome = f.startExampleServer("ws")
	client.expect(ws.OpText, welcome)
	for i := range 100 {
		client.expect(ws.OpText, fmt.Sprint("ann: ", i))
	}
	client.send(ws.OpBinary, "hello")
	client.expectClose(1003, "Send text")
}

func (f agentFixture) testSocketIOExample() {
	server, welcome := f.startExampleServer("socketio")
	serverURL := "ws://" + f.serverIP + ":13000/socket.io/?EIO=4&transport=websocket"
	agent := f.startAgent(serverURL)
	cmd := exec.Command("node", "testdata/socketio-client.mjs", "http://"+f.clientNode.Client)
	cmd.Env = append(os.Environ(), "TOKEN="+f.token())
	input, err := cmd.StdinPipe()
	harness.Check(f.T, err)
	var output eventlog.Log[string]
	harness.Start(f.T, "client", cmd, output.Add)
	expect := func(lines ...string) {
		f.Helper()
		for _, want := range lines {
			if got := harness.WaitNext(f.T, want, &output); got != want {
				f.Fatalf("the client printed %q, want %q", got, want)
			}
		}
	}
	expect(welcome)
	f.killServer(server, agent)
	fmt.Fprintln(input, "one\ntwo")
	_, welcome = f.startExampleServer("socketio")
	expect(welcome, "ann: one", "ann: two")

	f.startAgent(serverURL)
	agent.Stop()
	expect("disconnected", welcome)
}

func (f agentFixture) startAgent(serverURL string) *harness.Process {
	secretFile := filepath.Join(f.TempDir(), "app.secret")
	harness.Check(f.T, os.WriteFile(secretFile, []byte(f.app.Secret), 0o600))
	before := len(f.clientNode.Backends(f.app))
	cmd := exec.Command(harness.Binary(f.T), "agent", "--server-wait", "5m", "--app-secret-file", secretFile, "--node", f.agentNode.Tunnel, serverURL)
	cmd.Args = append(cmd.Args, f.flags...)
	agent := harness.Start(f.T, "agent", cmd, nil)
	harness.WaitFor(f.T, "the agent to attach", func() bool { return len(f.clientNode.Backends(f.app)) > before })
	return agent
}

func (f agentFixture) startExampleServer(name string) (server *harness.Process, welcome string) {
	cmd := exec.Command("node", "server.mjs")
	cmd.Dir, cmd.Env = "../../examples/"+name, append(os.Environ(), "SERVER_HOST="+f.serverIP, "SERVER_PORT=13000")
	if _, err := os.Stat(cmd.Dir + "/node_modules"); err != nil {
		testenv.SkipOrFail(f.T, "the npm packages are not installed; run 'make npm'")
	}
	var output eventlog.Log[string]
	server = harness.Start(f.T, name, cmd, output.Add)
	harness.WaitNext(f.T, "the server to listen", &output)
	return server, fmt.Sprintf("Welcome, ann. This is process %d.", server.PID())
}

// killServer returns once the agent has noticed the failure, so that later messages are queued.
func (f agentFixture) killServer(server, agent *harness.Process) {
	server.Kill()
	harness.WaitFor(f.T, "the agent's warning", func() bool { return strings.Contains(agent.Log(), "cannot connect to the WebSocket server") })
}

// startServerAndAgent runs a WebSocket server in the test's process. accept waits for the agent's next connection.
func (f agentFixture) startServerAndAgent() (accept func() webSocketEnd) {
	_, accept = f.startServerAndAgentAt("/rooms/{room}")
	return accept
}

func (f agentFixture) startServerAndAgentAt(path string) (agent *harness.Process, accept func() webSocketEnd) {
	var accepted eventlog.Log[webSocketEnd]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/rooms/forbidden" {
			w.WriteHeader(http.StatusForbidden)
		} else if r.URL.Path == "/rooms/unavailable" {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else if conn, buffered, _, err := ws.UpgradeHTTP(r, w); err == nil {
			accepted.Add(webSocketEnd{f.T, conn, buffered, ws.StateServerSide, r})
		}
	}))
	f.Cleanup(server.Close)
	agent = f.startAgent("ws://" + server.Listener.Addr().String() + path)
	return agent, func() webSocketEnd {
		end := harness.WaitNext(f.T, "a connection from the agent", &accepted)
		f.Cleanup(func() { end.conn.Close() })
		return end
	}
}

func (f agentFixture) token() string {
	token, err := sdk.IssueToken(sdk.Secret(f.app.Secret), sdk.UserToken{User: "ann"})
	harness.Check(f.T, err)
	return token
}

func (f agentFixture) dial(room string) webSocketEnd { return f.dialWithToken(room, f.token()) }

func (f agentFixture) dialWithToken(room, token string) webSocketEnd {
	return f.dialPath("/agent/"+url.PathEscape(room), token)
}

func (f agentFixture) dialPath(path, token string) webSocketEnd {
	dialer := ws.Dialer{NetDial: (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(harness.NewIP())}}).DialContext}
	conn, buffered, _, err := dialer.Dial(harness.Context(f.T), "ws://"+f.clientNode.Client+path+"?token="+token)
	harness.Check(f.T, err)
	f.Cleanup(func() { conn.Close() })
	end := webSocketEnd{t: f.T, conn: conn, reader: conn, side: ws.StateClientSide}
	if buffered != nil {
		end.reader = buffered
	}
	return end
}

// webSocketEnd is the client's or the server's end of a WebSocket.
type webSocketEnd struct {
	t       *testing.T
	conn    net.Conn
	reader  io.Reader
	side    ws.State
	request *http.Request // nil for a client
}

func (e webSocketEnd) send(op ws.OpCode, payload string) {
	e.t.Helper()
	harness.Check(e.t, wsutil.WriteMessage(e.conn, e.side, op, []byte(payload)))
}

func (e webSocketEnd) receive() (ws.OpCode, string) {
	e.t.Helper()
	harness.Check(e.t, e.conn.SetReadDeadline(time.Now().Add(harness.Timeout)))
	for {
		messages, err := wsutil.ReadMessage(e.reader, e.side, nil)
		harness.Check(e.t, err)
		if m := messages[0]; m.OpCode != ws.OpPing {
			return m.OpCode, string(m.Payload)
		}
		_ = wsutil.WriteMessage(e.conn, e.side, ws.OpPong, messages[0].Payload) // the next read detects a broken connection
	}
}

func (e webSocketEnd) expect(wantOp ws.OpCode, want string) {
	e.t.Helper()
	if op, got := e.receive(); op != wantOp || got != want {
		e.t.Fatalf("received %.80q with opcode %d, want %.80q with opcode %d", got, op, want, wantOp)
	}
}

func (e webSocketEnd) expectClose(code ws.StatusCode, reasonPrefix string) {
	e.t.Helper()
	if op, got := e.receive(); op != ws.OpClose || !strings.HasPrefix(got, closeBody(code, reasonPrefix)) {
		e.t.Fatalf("received %q with opcode %d, want close code %d and %q", got, op, code, reasonPrefix)
	}
}

func closeBody(code ws.StatusCode, reason string) string {
	return string(ws.NewCloseFrameBody(code, reason))
}
