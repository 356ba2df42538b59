//go:build e2e

package examples

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// This file has the cases of TestAgentAcrossTwoNodes for /room/ and for an app's own host.

// serveHTTP runs a server at addr, or at any port if addr is empty.
func (f agentFixture) serveHTTP(addr string, handler http.HandlerFunc) *httptest.Server {
	server := httptest.NewUnstartedServer(handler)
	if addr != "" {
		var err error
		server.Listener.Close()
		server.Listener, err = net.Listen("tcp", addr)
		harness.Check(f.T, err)
	}
	server.Start()
	f.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	return server
}

// begin sends a request on a new connection. The function that it returns reads the response's head.
func (f agentFixture) begin(method, target, body string, headers ...string) func() (*http.Response, webSocketEnd) {
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(harness.NewIP())}}).Dial("tcp", f.clientNode.Client)
	harness.Check(f.T, err)
	f.Cleanup(func() { conn.Close() })
	if len(headers) == 0 || !strings.HasPrefix(headers[0], "Host") {
		headers = append(headers, "Host: "+f.clientNode.Client, "Authorization: Bearer "+f.token())
	}
	if body != "" {
		headers = append(headers, fmt.Sprint("Content-Length: ", len(body)))
	}
	fmt.Fprintf(conn, "%s %s HTTP/1.1\r\n%s\r\n\r\n%s", method, target, strings.Join(headers, "\r\n"), body)
	return func() (*http.Response, webSocketEnd) {
		f.Helper()
		harness.Check(f.T, conn.SetReadDeadline(time.Now().Add(harness.Timeout)))
		reader := bufio.NewReader(conn)
		response, err := http.ReadResponse(reader, nil)
		harness.Check(f.T, err)
		return response, webSocketEnd{t: f.T, conn: conn, reader: reader, side: ws.StateClientSide}
	}
}

const upgradeHeaders = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=="

func (f agentFixture) upgrade(target string, headers ...string) func() (*http.Response, webSocketEnd) {
	return f.begin("GET", target, "", append(headers, upgradeHeaders)...)
}

// expectResponse checks the status and the start of the body.
func (f agentFixture) expectResponse(await func() (*http.Response, webSocketEnd), status int, body string) (http.Header, webSocketEnd) {
	f.Helper()
	response, end := await()
	got, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status || !strings.HasPrefix(string(got), body) {
		f.Fatalf("got status %d, %.200q and %v, want %d and %q", response.StatusCode, got, err, status, body)
	}
	return response.Header, end
}

func (f agentFixture) expectHeaders(header http.Header, want map[string]string) {
	f.Helper()
	for name, want := range want {
		if got := strings.Join(header.Values(name), "|"); got != want {
			f.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

const testCookie = "a=b; Expires=Wed, 21 Oct 2099 07:28:00 GMT"

// startProtocolServer accepts upgrades with a cookie, and with the first subprotocol that starts with the letter in prefers.
func (f agentFixture) startProtocolServer(prefers *atomic.Int32) (accept func() webSocketEnd) {
	var accepted eventlog.Log[webSocketEnd]
	upgrader := ws.HTTPUpgrader{Header: http.Header{"Set-Cookie": {testCookie}}, Protocol: func(p string) bool { return int32(p[0]) == prefers.Load() }}
	server := f.serveHTTP("", func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/refuse") {
			w.Header().Set("Retry-After", "7")
			http.Error(w, "not now", http.StatusTooManyRequests)
		} else if strings.HasSuffix(r.URL.Path, "/other") {
			w.Header().Set("Upgrade", "chat/2")
			w.WriteHeader(http.StatusUpgradeRequired)
		} else if strings.HasSuffix(r.URL.Path, "/drop") {
			panic(http.ErrAbortHandler)
		} else if conn, buffered, _, err := upgrader.Upgrade(r, w); err == nil {
			accepted.Add(webSocketEnd{f.T, conn, buffered, ws.StateServerSide, r})
		}
	})
	f.startAgent(server.URL + "/rooms/{room}")
	return func() webSocketEnd {
		end := harness.WaitNext(f.T, "a connection from the agent", &accepted)
		f.Cleanup(func() { end.conn.Close() })
		return end
	}
}

func (f agentFixture) testUpgradeAtRoom() {
	var prefers atomic.Int32
	prefers.Store('b')
	accept := f.startProtocolServer(&prefers)
	header, _ := f.expectResponse(f.upgrade("/room/one/refuse"), 429, "not now")
	f.expectHeaders(header, map[string]string{"Retry-After": "7"})
	header, _ = f.expectResponse(f.upgrade("/room/four/other"), 426, "")
	f.expectHeaders(header, map[string]string{"Upgrade": "chat/2"})
	f.expectResponse(f.upgrade("/room/two/drop"), 502, "The server closed")
	f.expectResponse(f.begin("POST", "/room/three/refuse", "x"), 429, "not now")
	harness.WaitFor(f.T, "the rejected rooms to end", func() bool { return len(f.clientNode.Rooms(f.app)) == 0 })

	header, client := f.expectResponse(f.upgrade("/room/lobby/a%2Fb?c=d", "Sec-WebSocket-Protocol: a, b", "X-Own: 1", "Trunkline-Server: true"), 101, "")
	server := accept()
	if got := server.request.Host + server.request.RequestURI; got != f.clientNode.Client+"/rooms/lobby/a%2Fb?c=d" {
		f.Errorf("the server got a request for %s", got)
	}
	f.expectHeaders(header, map[string]string{"Sec-WebSocket-Protocol": "b"})
	f.expectHeaders(server.request.Header, map[string]string{
		"X-Own": "1", "Trunkline-User-Id": "ann", "Trunkline-Server": "", "X-Forwarded-Prefix": "/room/lobby", "Sec-WebSocket-Version": "13",
		"Trunkline-Epoch": fmt.Sprint(f.clientNode.Rooms(f.app)["lobby"].Epoch),
	})
	for _, op := range []ws.OpCode{ws.OpText, ws.OpBinary} {
		client.send(op, "up")
		server.expect(op, "up")
		server.send(op, "down")
		client.expect(op, "down")
	}
	server.conn.Close()
	client.expectClose(1012, "The connection to the server broke")

	header, client = f.expectResponse(f.upgrade("/agent/lobby?token="+f.token(), "Sec-WebSocket-Protocol: a, b"), 101, "")
	f.expectHeaders(header, map[string]string{"Sec-WebSocket-Protocol": "b"})
	accept().conn.Close()
	accept().send(ws.OpText, "kept")
	client.expect(ws.OpText, "kept")
}

func (f agentFixture) testKeptSubprotocol() {
	var prefers atomic.Int32
	prefers.Store('b')
	f.flags = []string{"--on-restart", "keep"}
	accept := f.startProtocolServer(&prefers)
	_, client := f.expectResponse(f.upgrade("/room/lobby", "Sec-WebSocket-Protocol: a, b"), 101, "")
	accept().conn.Close()
	server := accept()
	f.expectHeaders(server.request.Header, map[string]string{"Sec-WebSocket-Protocol": "b, a"})
	server.send(ws.OpText, "kept")
	client.expect(ws.OpText, "kept")
	prefers.Store('a')
	server.conn.Close()
	client.expectClose(1012, "The restarted server has chosen another subprotocol")
}

func (f agentFixture) testOwnHost() {
	const host = "Host: docs.example.com"
	f.app = harness.DevApp // only a listed app can have a route
	accept := f.startProtocolServer(new(atomic.Int32))
	route := admin.RouteRequest{Host: "docs.example.com", Rules: []string{"path:/{room}"}, Login: admin.LoginServer}
	_, err := f.clientNode.AdminAPI().SetRoute(harness.Context(f.T), f.app.ID, route)
	harness.Check(f.T, err)
	header, client := f.expectResponse(f.upgrade("/lobby?token=own", host, "Cookie: c=d"), 101, "")
	server := accept()
	if server.request.RequestURI != "/lobby?token=own" || server.request.Header["Trunkline-User-Id"] != nil {
		f.Errorf("the server got %s with %v", server.request.RequestURI, server.request.Header)
	}
	f.expectHeaders(header, map[string]string{"Set-Cookie": testCookie})
	f.expectHeaders(server.request.Header, map[string]string{"Cookie": "c=d", "Trunkline-Room": "lobby"})
	server.send(ws.OpClose, closeBody(4401, "Unauthorized"))
	client.expectClose(4401, "Unauthorized")
	f.expectResponse(f.begin("POST", "/other/refuse", "x", host), 429, "not now")
	harness.WaitFor(f.T, "the rejected rooms to end", func() bool { return len(f.clientNode.Rooms(f.app)) == 0 })
}

func (f agentFixture) testRequests() {
	var drops atomic.Int32
	var seen eventlog.Log[*http.Request]
	proceed := make(chan struct{})
	server := f.serveHTTP("", func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/stream":
			fmt.Fprintln(w, "first")
			w.(http.Flusher).Flush()
			select {
			case <-proceed:
			case <-r.Context().Done():
			}
			panic(http.ErrAbortHandler)
		case "/redirect":
			http.Redirect(w, r, "/next", http.StatusFound)
		case "/drop":
			drops.Add(1)
			panic(http.ErrAbortHandler)
		default:
			seen.Add(r)
			body, _ := io.ReadAll(r.Body)
			w.Header()["Content-Type"] = nil
			fmt.Fprintf(w, "%s %s %s", r.Method, r.RequestURI, body)
		}
	})
	f.startAgent(server.URL)
	stream, _ := f.begin("GET", "/room/lobby/stream", "")()
	events := bufio.NewReader(stream.Body)
	if line, err := events.ReadString('\n'); line != "first\n" {
		f.Fatalf("the stream begins with %q and %v", line, err)
	}
	header, _ := f.expectResponse(f.begin("PUT", "/room/lobby/a%2Fb?c;d", "body", "Idempotency-Key: 1"), 200, "PUT /a%2Fb?c;d body")
	f.expectHeaders(header, map[string]string{"Content-Type": ""})
	f.expectHeaders(harness.WaitNext(f.T, "the request", &seen).Header, map[string]string{
		"Accept-Encoding": "", "User-Agent": "", "Idempotency-Key": "1", "Trunkline-User-Id": "ann", "X-Forwarded-Proto": "http",
	})
	f.expectResponse(f.begin("POST", "/room/lobby/drop", "x", "Idempotency-Key: 2"), 502, "The server closed")
	if drops.Load() != 1 {
		f.Errorf("the server got a POST %d times", drops.Load())
	}
	header, _ = f.expectResponse(f.begin("GET", "/room/lobby/redirect", ""), 302, "")
	f.expectHeaders(header, map[string]string{"Location": "/room/lobby/next"})
	close(proceed)
	if _, err := io.ReadAll(events); err == nil {
		f.Error("a response that broke off looks complete")
	}
}

// The request and the upgrade wait at an agent whose server is down, and follow their rooms to another.
func (f agentFixture) testWaitForAServer() {
	agent := f.startAgent("http://" + f.serverIP + ":13000")
	posted, upgraded := f.begin("POST", "/room/one", "body"), f.upgrade("/room/two")
	harness.WaitFor(f.T, "both to wait", func() bool {
		return len(f.clientNode.Rooms(f.app)) == 2 && strings.Contains(agent.Log(), "server is down")
	})
	f.startAgent(f.serveHTTP("", echoBodyOrUpgrade).URL)
	f.expectResponse(posted, 200, "body")
	f.expectResponse(upgraded, 101, "")
}

func (f agentFixture) testServerWait() {
	f.flags = []string{"--server-wait", "2s"}
	f.startAgent("http://" + f.serverIP + ":13000")
	posted, upgraded, token := f.begin("POST", "/room/one", "body"), f.upgrade("/room/one"), f.token()
	eventSource := make(chan int, 1)
	go func() {
		header := http.Header{"Accept": {"text/event-stream"}, "Authorization": {"Bearer " + token}, "Connection": {"close"}}
		status, _ := f.clientNode.Do("GET", "http://"+f.clientNode.Client+"/room/one", header, "")
		eventSource <- status
	}()
	_, client := f.expectResponse(f.upgrade("/agent/one?token="+token, "Sec-WebSocket-Protocol: a"), 101, "")
	if status := <-eventSource; status != 0 {
		f.Errorf("an EventSource got the status %d, and would not return", status)
	}
	client.expectClose(4001, "The agent cannot reach its server")
	f.expectResponse(posted, 503, "The agent cannot reach its server")
	f.expectResponse(upgraded, 503, "The agent cannot reach its server")
	posted = f.begin("POST", "/room/one", "body")
	f.serveHTTP(f.serverIP+":13000", echoBodyOrUpgrade)
	f.expectResponse(posted, 200, "body")
}

func echoBodyOrUpgrade(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s", body)
	} else if conn, _, _, err := ws.UpgradeHTTP(r, w); err == nil {
		conn.Close()
	}
}

// The server never confirms the socket's message, so the agent takes its whole time to stop.
func (f agentFixture) testRequestsDuringShutdown() {
	var calls eventlog.Log[string]
	proceed, release := context.WithCancel(harness.Context(f.T))
	defer release()
	server := f.serveHTTP("", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			calls.Add(r.URL.Path)
			<-proceed.Done()
		} else if conn, _, _, err := ws.UpgradeHTTP(r, w); err == nil {
			f.Cleanup(func() { conn.Close() })
			_, _ = ws.ReadHeader(conn) // the test fails below if no message arrives
			calls.Add("message")
		}
	})
	agent := f.startAgent(server.URL)
	_, client := f.expectResponse(f.upgrade("/room/lobby"), 101, "")
	client.send(ws.OpText, "unconfirmed")
	harness.WaitNext(f.T, "the message", &calls)
	begun := f.begin("POST", "/room/lobby/begun", "x")
	harness.WaitNext(f.T, "the first request", &calls)
	f.startAgent(server.URL)
	agent.Terminate()
	client.expectClose(1012, "The agent stopped")
	late := f.begin("POST", "/room/lobby/late", "x")
	release()
	f.expectResponse(begun, 200, "")
	f.expectResponse(late, 200, "")
	if got := calls.All(); len(got) != 3 {
		f.Errorf("the server got %q", got)
	}
}
