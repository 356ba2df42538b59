package entrancetest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/internal/network/loop"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Timeout is how long a test waits for the server.
const Timeout = 20 * time.Second

// Bearer has the Host and Authorization lines of a raw HTTP request that authenticates with Token.
const Bearer = "Host: x\r\nAuthorization: Bearer " + Token + "\r\n"

// UpgradeHeaders are the header lines of a WebSocket's upgrade request, which offers the subprotocols v2 and v1 and permessage-deflate.
const UpgradeHeaders = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n" +
	"Sec-WebSocket-Protocol: v2, v1\r\nSec-WebSocket-Extensions: permessage-deflate\r\n"

// Server is the part of client.Server that a Node runs.
type Server interface {
	Run(context.Context) error
	ServeHTTP(context.Context, net.Listener) error
	ServeTCP(context.Context, net.Listener) error
	Collect(metrics.Emit)
	CheckIdle() error
}

// Node is a server under test, with its fake router and its log.
type Node struct {
	T      testing.TB
	Router *Router
	Log    *testenv.Buffer

	// Start sets these fields: the server's two addresses, and the means to stop it and to wait for it.
	HTTP, TCP net.Addr
	Stop      context.CancelFunc
	Stopped   chan error // gets a result from each of the server's three goroutines
	server    Server
}

// NewNode returns a Node with a new fake router and an empty log. It runs no server until Start is called.
func NewNode(t testing.TB) *Node { return &Node{T: t, Router: NewRouter(), Log: &testenv.Buffer{}} }

// Logger returns a logger that writes to n.Log and to standard error.
func (n *Node) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(io.MultiWriter(n.Log, os.Stderr), &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// Loops returns a new group of up to two event loops for the server's readers, which closes when the test ends. It returns nil under
// "make plain", which tests the code without loops.
func (n *Node) Loops() *loop.Group {
	if os.Getenv("TRUNKLINE_NO_LOOPS") != "" {
		return nil
	}
	t := n.T
	loops := loop.NewGroup(loop.Config{MaxLoops: 2, OnPanic: func(r any) { t.Error(r) }})
	t.Cleanup(loops.Close)
	return loops
}

// Policy is an entrance.AppPolicy for tests that allows every app, with messages of up to 1 MiB.
func Policy(app wire.AppID) (allowed bool, maxMessage int) { return !app.IsZero(), 1 << 20 }

// EchoBody is an HTTP handler that answers a request with the request's own body.
func EchoBody(w http.ResponseWriter, r *http.Request) {
	b, _ := io.ReadAll(r.Body)
	_, _ = w.Write(b)
}

// Start runs the server on a new HTTP and a new TCP listener until the test ends. The test then fails if the server has returned an error,
// leaked a resource or logged a token. Under memnet.Test, the server listens in memory, and its connections have no buffer.
func (n *Node) Start(server Server) {
	ctx, cancel := context.WithCancel(context.Background())
	n.server = server
	n.Stop = cancel
	n.Stopped = make(chan error, 3)

	memnet.Unbuffered(n.T)
	lnHTTP := memnet.Listen(n.T)
	lnTCP := memnet.Listen(n.T)
	n.HTTP = lnHTTP.Addr()
	n.TCP = lnTCP.Addr()

	go func() { n.Stopped <- server.Run(ctx) }()
	go func() { n.Stopped <- server.ServeHTTP(ctx, lnHTTP) }()
	go func() { n.Stopped <- server.ServeTCP(ctx, lnTCP) }()
	n.T.Cleanup(n.stopAndCheckLeaks)
}

func (n *Node) stopAndCheckLeaks() {
	n.Stop()
	for range cap(n.Stopped) {
		select {
		case err := <-n.Stopped:
			if err != nil {
				n.T.Errorf("server ended with %v", err)
			}
		case <-time.After(Timeout):
			n.T.Error("the server did not stop")
			return
		}
	}

	if err := n.server.CheckIdle(); err != nil {
		n.T.Error(err)
	}
	for _, secret := range []string{Token, "0123456789012345"} {
		if strings.Contains(n.Log.String(), secret) {
			n.T.Errorf("the log has a token: %s", n.Log)
		}
	}
}

// Metric returns the value of one of the server's metrics.
func (n *Node) Metric(name string, labels ...string) float64 {
	return testenv.Metric(n.server.Collect, name, labels...)
}

// DialRaw returns a connection to one of the node's ports, with a deadline of twice Timeout. It is closed when the test ends.
func (n *Node) DialRaw(addr net.Addr) net.Conn {
	n.T.Helper()
	c := memnet.Dial(n.T, addr.String())
	_ = c.SetDeadline(time.Now().Add(2 * Timeout))
	return c
}

// RawHTTP is an HTTP client that sends arbitrary bytes, and reads responses with net/http's parser.
type RawHTTP struct {
	T testing.TB
	net.Conn
	Reader *bufio.Reader
}

// SendRaw writes request to a new connection to the node's HTTP port, and returns the client from which to read the response.
func (n *Node) SendRaw(request string) *RawHTTP {
	c := n.DialRaw(n.HTTP)
	_, _ = io.WriteString(c, request)
	return &RawHTTP{n.T, c, bufio.NewReader(c)}
}

// Call sends a request with Token and without a body to the room "abc", and waits until the fake router has received it. It returns the
// client and the request's Session.
func (n *Node) Call(method, headers string) (*RawHTTP, *Session) {
	n.T.Helper()
	c := n.SendRaw(method + " /room/abc HTTP/1.1\r\n" + Bearer + headers + "\r\n")
	return c, n.AwaitRequest()
}

// AwaitRequest waits until the next request and its first message have reached the fake router, and returns the request's Session.
func (n *Node) AwaitRequest() *Session {
	n.T.Helper()
	s := testenv.Receive(n.T, n.Router.Sessions, "no client has joined")
	s.NextMessage(n.T)
	return s
}

// Response reads the head of the response to a request with the given method.
func (c *RawHTTP) Response(method string) *http.Response {
	c.T.Helper()
	response, err := http.ReadResponse(c.Reader, &http.Request{Method: method})
	if err != nil {
		c.T.Fatalf("read the response: %v", err)
	}
	return response
}

// Expect reads a whole response, and fails the test unless it has the given status and its body contains text.
func (c *RawHTTP) Expect(status int, text string) *http.Response {
	c.T.Helper()
	response := c.Response("GET")
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status || !strings.Contains(string(body), text) {
		c.T.Fatalf("got %d %.200q and %v, want %d with %.200q", response.StatusCode, body, err, status, text)
	}
	return response
}

// ExpectEnd fails unless the connection ends without further bytes.
func (c *RawHTTP) ExpectEnd() {
	c.T.Helper()
	if rest, err := io.ReadAll(c.Reader); err != nil || len(rest) > 0 {
		c.T.Fatalf("got %q and %v, want the end of the connection", rest, err)
	}
}

// Request sends POST /status with extra headers on c, and returns the response's body. The test fails unless the response keeps the
// connection open.
func (n *Node) Request(c net.Conn, headers ...string) string {
	n.T.Helper()
	_, _ = fmt.Fprintf(c, "POST /status HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n%s\r\n{}", strings.Join(headers, ""))
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		n.T.Fatal(err)
	}

	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.Close {
		n.T.Fatalf("the connection cannot be reused: %v, %v", err, response.Header)
	}
	return string(body)
}
