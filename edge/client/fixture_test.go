package client

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/internal/admission"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/loop"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestMain(m *testing.M) {
	// After it has refused a body, net/http sleeps for 500 ms before it closes the connection. That is longer than goleak waits.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

var (
	testApp     = wire.AppIDOf("s3cr3t")
	otherApp    = wire.AppIDOf("other")
	testTimeout = 20 * time.Second
	goodToken   = "good.alice.0123456789012345canary-token45678901234567890"
)

// fakeAuth accepts the tokens "good.USER.…" for testApp and "other.USER.…" for otherApp. The token "bound.USER.…" is valid
// only for testApp's room "abc".
type fakeAuth struct{ expires time.Time }

func (a fakeAuth) Verify(token []byte) (Claims, error) {
	parts := strings.Split(string(token), ".")
	switch {
	case len(parts) == 3 && parts[0] == "good":
		return Claims{App: testApp, User: strings.Clone(parts[1]), Expires: a.expires}, nil // the session must not retain the token
	case len(parts) == 3 && parts[0] == "bound":
		return Claims{App: testApp, User: parts[1], Name: "Alice", Room: "abc", Data: []byte("data")}, nil
	case len(parts) == 3 && parts[0] == "server":
		return Claims{App: testApp, User: "server", Server: true}, nil
	case len(parts) == 3 && parts[0] == "other":
		return Claims{App: otherApp, User: parts[1]}, nil
	}
	return Claims{}, errors.New("bad token")
}

// fakeSession is a Session that sends each client message to a channel for the test to read.
type fakeSession struct {
	r    JoinRequest
	out  Out
	rt   *fakeRouter
	got  chan string
	gone chan struct{}
	once sync.Once

	canceled   Refusal       // of a request; set before gone is closed
	received   atomic.Uint64 // the client's last acknowledgement
	roundTrips eventlog.Log[uint32]
}

func (s *fakeSession) Down(payload []byte) error {
	if f := s.rt.onDown; f != nil {
		return f(s, payload)
	}
	s.got <- string(payload)
	return nil
}

func (s *fakeSession) TakeUnflushed() Flusher { return s }

func (s *fakeSession) QueueDatagram(payload []byte) Flusher {
	s.got <- "datagram " + string(payload)
	return s
}

func (s *fakeSession) Flush() { s.rt.flushes.Add(1) }

func (s *fakeSession) Received(seq uint64) { s.received.Store(seq) }

func (s *fakeSession) PassClose(payload []byte) bool {
	if s.rt.passesClose {
		s.got <- "close " + string(payload)
	}
	return s.rt.passesClose
}

func (*fakeSession) AckNow(uint64)                    {}
func (s *fakeSession) RoundTripChanged(micros uint32) { s.roundTrips.Add(micros) }

func (*fakeSession) Sweep() {}

func (s *fakeSession) Leave(bool) {
	left := true
	s.once.Do(func() { close(s.gone); left = false })
	if left {
		panic("Leave was called twice")
	}
}

// fakeRouter accepts all clients unless refusal is set. Tests must set the hooks before the first client connects.
type fakeRouter struct {
	sessions chan *fakeSession
	refusal  *Refusal
	onDown   func(*fakeSession, []byte) error
	onJoin   func(JoinRequest)
	admit    func(context.Context, JoinRequest) *Refusal
	created  chan CreateRequest
	flushes  atomic.Int32

	passesClose bool
	isProxy     bool // the backend takes streamed requests
}

func newFakeRouter() *fakeRouter {
	return &fakeRouter{sessions: make(chan *fakeSession, 1000), created: make(chan CreateRequest, 10)}
}

func (f *fakeRouter) Join(ctx context.Context, r JoinRequest) (Session, *Refusal) {
	if f.admit != nil {
		if refusal := f.admit(ctx, r); refusal != nil {
			return nil, refusal
		}
	}
	if f.onJoin != nil {
		f.onJoin(r)
	}
	if f.refusal != nil {
		return nil, f.refusal
	}
	s := &fakeSession{r: r, out: r.Out, rt: f, got: make(chan string, 10_000), gone: make(chan struct{})}
	if r.Transport == wire.AgentTransport && r.Fate != nil {
		r.Fate.Opened()
		r.Fate.Sent()
	}
	r.Out.Registered()
	r.Out.Flush()
	f.sessions <- s
	return s, nil
}

func (f *fakeRouter) Create(_ context.Context, r CreateRequest) (wire.RoomID, *Refusal) {
	r.Data = bytes.Clone(r.Data)
	f.created <- r
	return 46655, nil // 46655 is "zzz" in base 36
}

// fixture is a running Server with fake dependencies.
type fixture struct {
	t       testing.TB
	srv     *Server
	router  *fakeRouter
	http    net.Addr
	tcp     net.Addr
	log     *testenv.Buffer
	stop    context.CancelFunc
	stopped chan error

	recorder fakeRecorder
}

type option func(*Config, *Deps, *fakeRouter)

// newFixture starts a Server on loopback.
func newFixture(t testing.TB, options ...option) *fixture {
	t.Helper()
	return startServer(t, func() net.Listener { return testnet.Listen(t) }, options)
}

// newMemoryFixture starts a Server without sockets, so that its timeouts follow the fake clock of synctest.
func newMemoryFixture(t *testing.T, options ...option) *fixture {
	t.Helper()
	t.Cleanup(func() { time.Sleep(time.Second) }) // ends the sleep of net/http that TestMain describes, which would outlive the fake clock
	return startServer(t, func() net.Listener { return memoryListener{newHandoffListener()} }, options)
}

// memoryListener accepts net.Pipe connections. It also implements net.Addr, so that dialAddr can reach the listener through
// its address.
type memoryListener struct{ *handoffListener }

func (l memoryListener) Addr() net.Addr { return l }
func (memoryListener) Network() string  { return "memory" }
func (memoryListener) String() string   { return "memory" }

type fromLoopback struct{ net.Conn }

func (fromLoopback) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func dialAddr(addr net.Addr) (net.Conn, error) {
	ln, ok := addr.(memoryListener)
	if !ok {
		return net.Dial("tcp", addr.String())
	}
	server, client := net.Pipe()
	ln.enqueue(fromLoopback{server})
	return client, nil
}

func startServer(t testing.TB, listen func() net.Listener, options []option) *fixture {
	t.Helper()
	w := &fixture{t: t, router: newFakeRouter(), log: &testenv.Buffer{}, stopped: make(chan error, 3)}
	cfg := Default()
	cfg.PlainHTTP, cfg.PlainFrom = true, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	cfg.Linger, cfg.FirstWait = 500*time.Millisecond, 50*time.Millisecond
	cfg.MeasureRoundTrips = false // most tests expect exact frames
	d := Deps{
		Router: w.router, Auth: fakeAuth{}, Recorder: &w.recorder,
		Policy: func(app wire.AppID) (bool, int) { return app != wire.AppID{}, 1 << 20 },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			b, _ := io.ReadAll(r.Body)
			_, _ = w.Write(b)
		}),
		Log: slog.New(slog.NewTextHandler(io.MultiWriter(w.log, os.Stderr), &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	d.Slots = admission.NewSlots(1, nil)
	if os.Getenv("TRUNKLINE_NO_LOOPS") == "" { // set by make plain, which tests what other systems run
		d.Loops = loop.NewGroup(loop.Config{MaxLoops: 2, OnPanic: func(r any) { t.Error(r) }})
		t.Cleanup(d.Loops.Close)
	}
	for _, o := range options {
		o(&cfg, &d, w.router)
	}
	var err error
	if w.srv, err = New(cfg, d); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	w.stop = cancel
	lnHTTP, lnTCP := listen(), listen()
	w.http, w.tcp = lnHTTP.Addr(), lnTCP.Addr()
	go func() { w.stopped <- w.srv.Run(ctx) }()
	go func() { w.stopped <- w.srv.ServeHTTP(ctx, lnHTTP) }()
	go func() { w.stopped <- w.srv.ServeTCP(ctx, lnTCP) }()
	t.Cleanup(w.stopAndCheckLeaks)
	return w
}

func (w *fixture) stopAndCheckLeaks() {
	w.stop()
	for range 3 {
		select {
		case err := <-w.stopped:
			if err != nil {
				w.t.Errorf("server ended with %v", err)
			}
		case <-time.After(testTimeout):
			w.t.Error("the server did not stop")
			return
		}
	}
	w.srv.mu.Lock()
	defer w.srv.mu.Unlock()
	if w.srv.openConns != 0 || w.srv.halfOpen.Len() != 0 || len(w.srv.handshakes) != 0 || w.srv.wheel.len() != 0 {
		w.t.Errorf("left behind: %d open, %d half-open, %d handshakes, %d sessions",
			w.srv.openConns, w.srv.halfOpen.Len(), len(w.srv.handshakes), w.srv.wheel.len())
	}
	if w.srv.addresses.Len() != 0 || w.srv.apps.Len() != 0 || w.srv.requests.perRoom.Len()+len(w.srv.requests.allLong()) != 0 {
		w.t.Errorf("limits left behind: %v %v", w.srv.addresses.Len(), w.srv.apps.Len())
	}
	for _, secret := range []string{goodToken, "0123456789012345"} {
		if strings.Contains(w.log.String(), secret) {
			w.t.Errorf("the log has a token: %s", w.log)
		}
	}
}

// awaitSession returns the next session once the server has registered its client, which happens after Router.Join has returned.
func (w *fixture) awaitSession() *fakeSession {
	w.t.Helper()
	s := testenv.Receive(w.t, w.router.sessions, "no client has joined")
	if c, ok := s.out.(*client); ok { // the others are HTTP requests, and upgrades that the backend has yet to accept
		testenv.WaitFor(w.t, "the server has registered the client", func() bool { return c.isRegistered() || chans.IsClosed(s.gone) })
	}
	return s
}

func (c *client) isRegistered() bool {
	c.srv.wheel.mu.Lock()
	defer c.srv.wheel.mu.Unlock()
	return c.wheelIndex >= 0
}

func (w *fixture) metric(name string, labels ...string) float64 {
	return testenv.Metric(w.srv.Collect, name, labels...)
}

func (s *fakeSession) nextMessage(t testing.TB) string {
	t.Helper()
	return testenv.Receive(t, s.got, "no message arrived")
}

func (s *fakeSession) awaitLeave(t *testing.T) {
	t.Helper()
	testenv.Receive(t, s.gone, "Session.Leave was not called")
}

// wsConn is a minimal WebSocket client that can send invalid frames.
type wsConn struct {
	t testing.TB
	net.Conn
	br *bufio.Reader
}

func (w *fixture) dialRaw(addr net.Addr) net.Conn {
	w.t.Helper()
	c, err := dialAddr(addr)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(2 * testTimeout))
	return c
}

// requestUpgrade sends a WebSocket upgrade request and returns the response's status line and headers.
func (w *fixture) requestUpgrade(c net.Conn, path string, headers ...string) (*wsConn, string) {
	w.t.Helper()
	ws := &wsConn{w.t, c, bufio.NewReader(c)}
	_, _ = fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n%s\r\n", path, strings.Join(headers, ""))
	return ws, ws.readResponseHead()
}

func (c *wsConn) readResponseHead() string {
	c.t.Helper()
	var lines []string
	for {
		line, err := c.br.ReadString('\n')
		if err != nil {
			c.t.Fatalf("no answer to the upgrade: %v, after %q", err, lines)
		}
		if line = strings.TrimRight(line, "\r\n"); line == "" {
			return strings.Join(lines, "\n")
		}
		lines = append(lines, line)
	}
}

func (w *fixture) dial(path string, headers ...string) *wsConn {
	w.t.Helper()
	c, status := w.requestUpgrade(w.dialRaw(w.http), path, headers...)
	if !strings.HasPrefix(status, "HTTP/1.1 101") {
		w.t.Fatalf("%s: %s", path, status)
	}
	return c
}

// appendMasked appends a masked WebSocket frame. first is the header byte with the FIN bit and the opcode.
func appendMasked(dst []byte, first byte, payload []byte) []byte {
	dst = append(dst, first)
	switch n := len(payload); {
	case n < 126:
		dst = append(dst, 0x80|byte(n))
	case n < 1<<16:
		dst = binary.BigEndian.AppendUint16(append(dst, 0x80|126), uint16(n))
	default:
		dst = binary.BigEndian.AppendUint64(append(dst, 0x80|127), uint64(n))
	}
	mask := [4]byte{1, 2, 3, 4}
	dst = append(dst, mask[:]...)
	for i, b := range payload {
		dst = append(dst, b^mask[i%4])
	}
	return dst
}

func (c *wsConn) send(first byte, payload string) {
	c.t.Helper()
	if _, err := c.Write(appendMasked(nil, first, []byte(payload))); err != nil {
		c.t.Fatal(err)
	}
}

func (c *wsConn) readFrame() (first byte, payload string) {
	c.t.Helper()
	first, payload, err := c.tryReadFrame()
	if err != nil {
		c.t.Fatalf("read frame: %v", err)
	}
	return first, payload
}

func (c *wsConn) tryReadFrame() (first byte, payload string, err error) {
	var h [2]byte
	if _, err = io.ReadFull(c.br, h[:]); err != nil {
		return 0, "", err
	}
	n := uint64(h[1])
	switch n {
	case 126:
		var b [2]byte
		_, err = io.ReadFull(c.br, b[:])
		n = uint64(binary.BigEndian.Uint16(b[:]))
	case 127:
		var b [8]byte
		_, err = io.ReadFull(c.br, b[:])
		n = binary.BigEndian.Uint64(b[:])
	}
	if err != nil || n > 32<<20 {
		return 0, "", fmt.Errorf("length %d: %w", n, err)
	}
	p := make([]byte, n)
	_, err = io.ReadFull(c.br, p)
	return h[0], string(p), err
}

func (c *wsConn) expect(first byte, payload string) {
	c.t.Helper()
	f, p := c.readFrame()
	if f != first || p != payload {
		c.t.Fatalf("got frame %#x %q, want %#x %q", f, p, first, payload)
	}
}

// expectClose expects a close frame with the given code, followed by EOF. It returns the close reason.
func (c *wsConn) expectClose(code wire.Code) (reason string) {
	c.t.Helper()
	first, p := c.readFrame()
	if first != 0x88 || len(p) < 3 {
		c.t.Fatalf("got frame %#x %q, want a close with a reason", first, p)
	}
	if got := wire.Code(binary.BigEndian.Uint16([]byte(p))); got != code {
		c.t.Fatalf("closed with %d %q, want %d", got, p[2:], code)
	}
	if _, _, err := c.tryReadFrame(); !errors.Is(err, io.EOF) {
		c.t.Fatalf("after the close frame came %v, want the end of the stream", err)
	}
	_ = c.Close()
	return p[2:]
}

// joinD connects a WebSocket client to the room "abc", using Hathora protocol revision D.
func (w *fixture) joinD(headers ...string) (*wsConn, *fakeSession) {
	w.t.Helper()
	c := w.connectD(headers...)
	return c, w.awaitSession()
}

// connectD is joinD without the wait for the router's session, which polls, and so may advance a fake clock.
func (w *fixture) connectD(headers ...string) *wsConn {
	w.t.Helper()
	c := w.dial("/connect/"+testApp.String(), headers...)
	c.send(0x82, `{"stateId":"abc","token":"`+goodToken+`"}`)
	c.expect(0x82, "")
	return c
}

// withLongLinger keeps a closing connection open until the client has closed its end.
func withLongLinger(c *Config, _ *Deps, _ *fakeRouter) { c.Linger = testTimeout }

func withTLS(secure *tls.Config) option {
	return func(_ *Config, d *Deps, _ *fakeRouter) { d.TLS = secure.Clone() }
}
