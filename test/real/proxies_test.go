//go:build e2e

package real

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// debianPython is the interpreter that sees Debian's python3-websockets.
const debianPython = "/usr/bin/python3"

// awkwardRoom survives a proxy only if the proxy leaves the escapes of the path alone.
const awkwardRoom = "caf\u00e9 50%/a?b"

// Rule web.18: Clients without an SDK recover behind nginx, HAProxy and Caddy after their server or their node is killed.
//
// Each client logs in, asks for the node's address and joins a room of the agent, all through the proxy. It must get replies
// again after the server is killed, and after the node is killed.
func TestClientsRecoverBehindProxies(t *testing.T) {
	t.Parallel()
	needPackages(t)
	page := harness.OpenPageOn(t, nil, "chromium", "--ignore-certificate-errors")
	for _, name := range proxyNames {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node, app, serverIP := harness.NewServe(t, behindProxy...).Start(), harness.NewApp(name), harness.NewIP()
			app.CreateWithGuests(t, node)
			server := startReplyServer(t, serverIP)
			secretFile := filepath.Join(t.TempDir(), "app.secret")
			harness.Check(t, os.WriteFile(secretFile, []byte(app.Secret), 0o600))
			harness.Start(t, "agent", exec.Command(harness.Binary(t), "agent", "--server-wait", "5m", "--app-secret-file", secretFile,
				"--node", node.Tunnel, "ws://"+serverIP+":13000/{room}"), nil)
			harness.WaitFor(t, "the agent to attach", func() bool { return len(node.Backends(app)) > 0 })
			p := startProxy(t, name, node.Client)
			clients := startPlainClients(t, page, p, app)
			clients.expectReplies(t, server, nil)

			server.Kill()
			server = startReplyServer(t, serverIP)
			before := clients.expectReplies(t, server, nil)

			node.Kill()
			failed, err := p.HTTPClient(t, "127.0.0.1").Get(p.URL + "/agent/a?token=canary-token") // the harness searches the proxy's log for it
			harness.Check(t, err)
			failed.Body.Close()
			node.Start()
			clients.expectReplies(t, server, before)
		})
	}
}

func startReplyServer(t *testing.T, ip string) *harness.Process {
	var output eventlog.Log[string]
	server := harness.Start(t, "server", exec.Command("node", "proxies_server.mjs", ip), output.Add)
	harness.WaitNext(t, "the server to listen", &output)
	return server
}

// plainClients maps the name of each client to a function that returns its latest reply.
type plainClients map[string]func() string

func startPlainClients(t *testing.T, page *harness.Page, p proxy, app harness.App) plainClients {
	arguments := fmt.Sprintf("%q, %q, %q", p.URL, app.ID, awkwardRoom)
	script := `import { play } from "./proxies_client.mjs"; play(WebSocket, ` + arguments + `, console.log);`
	clients := plainClients{}
	for name, cmd := range map[string]*exec.Cmd{
		"node":   exec.Command("node", "--experimental-websocket", "--input-type=module", "-e", script),
		"ws":     exec.Command("node", "--input-type=module", "-e", `import WebSocket from "ws"; `+script),
		"python": exec.Command(debianPython, "proxies_client.py", p.URL, app.ID, awkwardRoom),
	} {
		var replies eventlog.Log[string]
		replies.Add("")
		cmd.Env = append(os.Environ(), "NODE_EXTRA_CA_CERTS="+p.CAFile, "SSL_CERT_FILE="+p.CAFile, "PYTHONUTF8=1")
		harness.Start(t, name, cmd, replies.Add)
		clients[name] = func() string {
			all := replies.All()
			return all[len(all)-1]
		}
	}

	module, err := os.ReadFile("proxies_client.mjs")
	harness.Check(t, err)
	latest := fmt.Sprintf("globalThis[%q]", p.URL)
	harness.Check(t, page.Eval(harness.Context(t), fmt.Sprintf(
		`(await import("data:text/javascript;base64,%s")).play(WebSocket, %s, (reply) => %s = reply);`,
		base64.StdEncoding.EncodeToString(module), arguments, latest), nil))
	clients["chromium"] = func() (reply string) {
		harness.Check(t, page.Eval(harness.Context(t), "return "+latest+` ?? ""`, &reply))
		return reply
	}
	return clients
}

// expectReplies waits until each client has a reply from server that differs from its entry in old. A reply names the server's
// process and the client's connection.
func (clients plainClients) expectReplies(t *testing.T, server *harness.Process, old map[string]string) map[string]string {
	t.Helper()
	replies, want := map[string]string{}, fmt.Sprintf("%d %s ", server.PID(), awkwardRoom)
	for name, latest := range clients {
		harness.Retry(t, harness.Timeout, func() error {
			if replies[name] = latest(); !strings.HasPrefix(replies[name], want) || replies[name] == old[name] {
				return fmt.Errorf("the latest reply to %s is %q, want a new one that begins with %q", name, replies[name], want)
			}
			return nil
		})
	}
	return replies
}

func TestClientsOfAServingAppPassHAProxyWithoutAQuorum(t *testing.T) {
	t.Parallel()
	nodes, app := harness.NewCluster(t, 3, harness.NewServe, behindProxy...).Start(), harness.NewApp("serving")
	nodes.WaitHealthy()
	_, err := nodes[0].AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{
		Secret: app.Secret, AllowWeakSecret: true, Settings: admin.Settings{WithoutQuorum: admin.WithoutQuorumServe},
	})
	harness.Check(t, err)
	app.StartBackend(t, sdk.Handlers{Message: func(_ *sdk.Room, s *sdk.Session, data []byte) { _ = s.Send(data) }}, nodes[0].Tunnel)
	p, token := startProxy(t, "haproxy", nodes[0].Client), app.IssueToken(t, nodes[0], "ann")
	play := func() {
		client := app.Connect(t, sdk.ClientConfig{Addrs: []string{p.WebSocketURL()}, RootCAs: p.Roots, Room: "hall", Token: token})
		client.SendText(t, "hello")
		client.Expect(t, "hello")
	}
	play()
	nodes[1].Kill()
	nodes[2].Kill()
	harness.WaitFor(t, "HAProxy to find the node unready", func() bool { return strings.Contains(p.Log(), "edge-1 is DOWN") })
	play()
}

// The recipes must pool their connections, and each request must still have its own client's address and URL.
//
// Proves rule web.1.
func TestProxiesPoolAndForward(t *testing.T) {
	t.Parallel()
	node, app := harness.NewServe(t, behindProxy...).Start(), harness.NewApp("pooled")
	app.StartBackend(t, sdk.Handlers{
		Message: func(_ *sdk.Room, s *sdk.Session, _ []byte) { _ = s.Send([]byte(s.Info().Addr)) },
	}, node.Tunnel)
	for _, name := range proxyNames {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tap := startTap(t, node.Client)
			p, from := startProxy(t, name, tap.addr), harness.NewIP()
			api := sdk.API{URL: p.URL, App: app.ID, HTTPClient: p.HTTPClient(t, harness.NewIP())}
			token, err := api.LoginAnonymous(t.Context())
			harness.Check(t, err)
			room, err := api.Create(t.Context(), token, nil)
			harness.Check(t, err)

			host := strings.TrimSuffix(strings.TrimPrefix(p.URL, "https://"), ":8443/edge")
			address := fmt.Sprintf(`"host":%q,"port":8443,"path":"/edge"`, host)
			for path, want := range map[string]string{
				"/discovery/v2/ping": address, "/trunkline.js": "export ",
				"/rooms/v1/" + app.ID + "/connectioninfo/" + room: `"transportType":"tls",` + address,
			} {
				response, err := api.HTTPClient.Get(p.URL + path)
				harness.Check(t, err)
				body, err := io.ReadAll(response.Body)
				if response.Body.Close(); err != nil || !strings.Contains(string(body), want) {
					t.Errorf("%s: got %.200s, %v; want %s", path, body, err, want)
				}
			}

			if got := askOwnAddress(t, p, from, room, token); got != from {
				t.Errorf("the backend sees the client at %s, want %s", got, from)
			}
			client := app.Connect(t, sdk.ClientConfig{Addrs: []string{p.WebSocketURL()}, RootCAs: p.Roots, Room: room, Token: token})
			client.SendText(t, "who am I")
			client.Expect(t, "127.0.0.1")

			pooled := `(?s)/login/anonymous.*/create.*/agent/`
			if name == "caddy" { // Go's HTTP client keeps a separate pool for upgrades
				pooled = `(?s)/login/anonymous.*/create`
			}
			if !slices.ContainsFunc(tap.streams(), regexp.MustCompile(pooled).MatchString) {
				t.Errorf("no connection of the proxy matches %s", pooled)
			}
		})
	}
}

// askOwnAddress joins a room from the loopback address from, and returns the backend's reply.
func askOwnAddress(t *testing.T, p proxy, from, room, token string) string {
	request, err := http.NewRequestWithContext(harness.Context(t), http.MethodGet, p.URL+"/agent/"+room+"?token="+token, nil)
	harness.Check(t, err)
	request.Header = http.Header{
		"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "X-Forwarded-For": {"192.0.2.1"}, // a forged address
		"Sec-WebSocket-Version": {"13"}, "Sec-WebSocket-Key": {base64.StdEncoding.EncodeToString(make([]byte, 16))},
	}
	response, err := p.HTTPClient(t, from).Transport.RoundTrip(request)
	harness.Check(t, err)
	defer response.Body.Close()
	conn, ok := response.Body.(io.ReadWriter)
	if !ok {
		t.Fatalf("the upgrade got %s", response.Status)
	}
	defer time.AfterFunc(harness.Timeout, func() { response.Body.Close() }).Stop()
	harness.Check(t, wsutil.WriteClientText(conn, []byte("who am I")))
	reply, err := wsutil.ReadServerText(conn)
	harness.Check(t, err)
	return string(reply)
}

// tap forwards TCP connections to a node, and records what each of them sends.
type tap struct {
	addr string
	mu   sync.Mutex
	sent []*strings.Builder
}

func startTap(t *testing.T, to string) *tap {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Check(t, err)
	tap := &tap{addr: ln.Addr().String()}
	harness.Go(t, func(ctx context.Context) {
		context.AfterFunc(ctx, func() { ln.Close() })
		var copies sync.WaitGroup
		defer copies.Wait()
		for {
			down, err := ln.Accept()
			if err != nil {
				return
			}
			copies.Go(func() { tap.forward(down, to) })
		}
	})
	return tap
}

// forward returns when the proxy has closed down, at the latest when the proxy's process ends.
func (tap *tap) forward(down net.Conn, to string) {
	defer down.Close()
	up, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer up.Close()
	go func() { _, _ = io.Copy(down, up) }()
	sent, buf := new(strings.Builder), make([]byte, 4096)
	tap.mu.Lock()
	tap.sent = append(tap.sent, sent)
	tap.mu.Unlock()
	for err == nil {
		var n int
		n, err = down.Read(buf)
		tap.mu.Lock()
		sent.Write(buf[:n])
		tap.mu.Unlock()
		_, _ = up.Write(buf[:n])
	}
}

func (tap *tap) streams() (all []string) {
	tap.mu.Lock()
	defer tap.mu.Unlock()
	for _, sent := range tap.sent {
		all = append(all, sent.String())
	}
	return all
}
