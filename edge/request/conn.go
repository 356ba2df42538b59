package request

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/internal/gateway"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
)

// Accepted is the argument of NewConn: a client's connection whose PROXY header and TLS handshake are done.
type Accepted struct {
	Pipe     *pipe.Conn
	Stream   net.Conn   // Pipe, or a *tls.Conn that wraps it
	Source   netip.Addr // address of the client, or of the HTTP proxy in front of the client
	Buffered []byte     // the input that has already been read; the Conn keeps the slice
	IsHTTP2  bool
	Lender   Lender
}

// Lender is implemented by the code that has accepted a connection and lent it to the Server. The Server calls exactly one of the methods,
// to give the connection back for an upgrade or to report its end, except that Closed follows a failed TakeBack.
type Lender interface {
	// TakeBack resumes a connection whose next request is an upgrade. The connection's input is head, then rest, and then the stream.
	// ctx is the context that was passed to NewConn. If TakeBack returns false, the connection is closed.
	TakeBack(ctx context.Context, head, rest []byte) bool
	// Closed is called when the connection has ended.
	Closed()
}

// Conn is a connection for net/http. It first replays the bytes that were already read, and its Write blocks.
type Conn struct {
	// These fields never change.
	net.Conn  // pc, or a *tls.Conn that wraps it
	srv       *Server
	pc        *pipe.Conn
	source    netip.Addr // address of the client, or of the HTTP proxy in front of the client
	lender    Lender
	ctx       context.Context      // the listener's context, which outlasts the requests
	tlsState  *tls.ConnectionState // nil without TLS
	http2     *http2Server         // nil in HTTP/1.1
	drained   chan struct{}        // wakes a Write whose bytes may have left
	closeOnce sync.Once

	// Owned by the goroutine that reads.
	buffered []byte    // input that precedes that of the socket
	phase    readPhase // always inRequest in HTTP/2

	// Shared by the connection's requests.
	tokens     entrance.TokenCache // the last valid token
	pace       pace                // unused if the client is exempt, or a proxy in HTTP/2
	requests   atomic.Int32        // the number of open requests for rooms and files
	placeInUse atomic.Bool         // a request is using the connection's own place in the per-address limit
	activity   atomic.Int32        // one of the constants below
	readAhead  atomic.Bool         // input has followed the current request, so net/http would not notice that the client leaves
}

// NewConn wraps an accepted connection in a Conn for Serve, and gives one in HTTP/2 its own server. ctx is the listener's context.
func (s *Server) NewConn(ctx context.Context, a Accepted) *Conn {
	c := &Conn{
		Conn: a.Stream, srv: s, pc: a.Pipe, source: a.Source, lender: a.Lender, ctx: ctx, buffered: a.Buffered, drained: make(chan struct{}, 1),
	}
	if tc, ok := a.Stream.(*tls.Conn); ok {
		c.tlsState = new(tc.ConnectionState())
	}
	if a.IsHTTP2 {
		c.http2 = newHTTP2Server(s.newHTTPServer(true), c)
	}
	return c
}

// isFromProxy reports whether an HTTP proxy sends the requests of its clients on the connection.
func (c *Conn) isFromProxy() bool { return c.srv.deps.Addresses.IsProxy(c.source) }

// The values of Conn.activity. In HTTP/2, the handler of a canceled stream may start when the connection is idle again, so the state
// changes to connResponding only from connActive.
const (
	connIdle       = iota
	connActive     // net/http has an open request
	connResponding // a request for a room or a file has begun since the connection was last idle
)

// readPhase follows net/http's server through the pause between two requests of HTTP/1.1, in which it reports StateIdle, sets the
// idle timeout, waits for input, and sets the timeout of the head. TestTimeoutsOfReusedConnections and
// TestRequestGetsTheSameStatusOnANewAndOnAUsedConnection fail if a version of Go changes that order.
type readPhase uint8

const (
	inRequest       readPhase = iota
	becomingIdle              // the next deadline is the idle timeout
	awaitingRequest           // the next deadline is that of the head
)

func (c *Conn) becomeIdle() {
	defer c.activity.Store(connIdle) // last, because OwesResponse does not see an open batch
	if c.http2 != nil {
		c.http2.out.end()
		c.http2.noteStarted()
		return
	}
	c.phase = becomingIdle
	c.readAhead.Store(false)
}

// SetReadDeadline sets the read deadline, and advances the readPhase between two requests. On a proxy's connection, it replaces net/http's
// idle timeout with ProxyIdleTimeout.
func (c *Conn) SetReadDeadline(t time.Time) error {
	switch c.phase {
	case becomingIdle:
		c.phase = awaitingRequest
		if c.isFromProxy() {
			t = time.Now().Add(ProxyIdleTimeout)
		}
	case awaitingRequest:
		c.phase = inRequest
	}
	return c.Conn.SetReadDeadline(t)
}

// Read returns the buffered input first, and then reads from the connection. It skips the empty lines that old clients send between
// requests (RFC 9112 §2.2), which net/http does only after a POST. It also sets readAhead if input follows the current request.
func (c *Conn) Read(p []byte) (n int, err error) {
	wasBuffered := len(c.buffered) > 0
	if wasBuffered {
		n = copy(p, c.buffered)
		c.buffered = c.buffered[n:]
	} else {
		c.buffered = nil
		n, err = c.Conn.Read(p)
	}

	switch {
	case c.phase == awaitingRequest:
		return copy(p, bytes.TrimLeft(p[:n], "\r\n")), err
	case len(p) == 1 && n == 1: // net/http watches for the connection's end during a request, and has found input instead
		c.readAhead.Store(true)
		if !wasBuffered && err == nil { // the byte may begin an empty line, so it waits for the next call
			c.buffered = bytes.Clone(p)
			return 0, nil
		}
	}
	return n, err
}

// Write writes p to the connection, and blocks until the kernel has taken all output but an open batch. It fails after
// Config.RequestTimeout without progress.
func (c *Conn) Write(p []byte) (n int, err error) {
	pc := c.pc
	switch {
	case c.http2 != nil:
		n, err = c.http2.out.Write(p)
	case c.tlsState != nil:
		n, err = pc.WriteLayered(c.Conn, p)
	default:
		n, err = pc.Write(p)
	}
	if err != nil || pc.Pending() == 0 {
		return n, err
	}
	return n, c.awaitDrained()
}

// awaitDrained blocks until no output is pending, or the connection has failed.
func (c *Conn) awaitDrained() error {
	pc := c.pc
	pc.OnDrained(func() { chans.Wake(c.drained) })
	defer pc.OnDrained(nil)
	for pc.Pending() > 0 && pc.Err() == nil {
		<-c.drained
	}
	return pc.Err()
}

// writeDeadline returns the deadline for the next write to an HTTP/2 stream: now plus Config.RequestTimeout times the number of the
// connection's open requests. On a slow connection, each stream waits for all the others.
func (c *Conn) writeDeadline() time.Time {
	return time.Now().Add(c.srv.cfg.RequestTimeout * time.Duration(max(c.requests.Load(), 1)))
}

// RemoteAddr returns the IP address from the PROXY header, or else that of the peer. The port is always 0.
func (c *Conn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.source, 0))
}

// maxDiscardTime is how long a client may keep sending a refused upload. Many clients read the response only after the upload.
const maxDiscardTime = 10 * time.Second

// CloseWrite ends the output. The connection closes at most maxDiscardTime after the client has received all of it.
func (c *Conn) CloseWrite() error {
	if c.http2 != nil {
		c.http2.out.end()
	}
	pipe.NewWriter(c.Conn).CloseAfterFlush(maxDiscardTime)
	return nil
}

// Close ends the output, discards input until the client closes its end or falls silent, closes the connection, and tells the lender. It
// waits because unread input would reset the connection and discard the last response. Later calls do nothing.
func (c *Conn) Close() error {
	c.closeOnce.Do(func() {
		c.activity.Store(connIdle)
		_ = c.CloseWrite()
		c.discardInput()
		_ = c.pc.Close()
		c.lender.Closed()
	})
	return nil
}

// discardInput reads and drops the client's input until the connection has ended, or the client has all output and has been silent for
// Config.Linger.
func (c *Conn) discardInput() {
	pc := c.pc
	for {
		_ = pc.SetReadDeadline(time.Now().Add(c.srv.cfg.Linger))
		n, err := io.Copy(io.Discard, pc.Stream())
		if !errors.Is(err, os.ErrDeadlineExceeded) || n == 0 && pc.Undelivered() == 0 {
			return
		}
	}
}

// reset closes the connection with a TCP reset, so that the client sees an error and not an orderly end.
func (c *Conn) reset() {
	if tc, ok := c.pc.Conn.(*net.TCPConn); ok {
		_ = tc.SetLinger(0)
	}
	_ = c.pc.Close()
}

// OwesResponse reports whether closing the connection now could cut a response short, because a request for a room or a file is being
// answered, or output has yet to reach the client.
func (c *Conn) OwesResponse() bool {
	return c.activity.Load() == connResponding || c.pc.Undelivered() > 0
}

// takeBack takes the connection from net/http, and returns it to its lender, which reads the upgrade again. The client then has the same
// code path and the same memory use as one whose first request this was.
func (c *Conn) takeBack(w http.ResponseWriter, r *http.Request) {
	_, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	taken := c.lender.TakeBack(c.ctx, encodeRequest(r, rw.Reader), c.buffered)
	if !taken {
		_ = c.Close()
	}
}

// encodeRequest returns the head of r, followed by the bytes that the HTTP server has read beyond it.
func encodeRequest(r *http.Request, rest *bufio.Reader) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s %s %s\r\nHost: %s\r\n", r.Method, r.RequestURI, r.Proto, r.Host)
	for _, coding := range r.TransferEncoding {
		fmt.Fprintf(&b, "Transfer-Encoding: %s\r\n", coding)
	}
	_ = r.Header.Write(&b) // writes to a Buffer never fail
	b.WriteString("\r\n")
	pipelined, _ := rest.Peek(rest.Buffered())
	return append(b.Bytes(), pipelined...)
}

// addrPlace is a request's place in the per-address limit. The zero value holds no place.
type addrPlace struct {
	conn *Conn      // nil if the client is exempt
	addr netip.Addr // invalid if the request uses the place of its connection
}

// acquireAddr counts a request against the limit of its client's address unless that is exempt, and refuses it with status 429 at the
// limit. A direct connection already counts once, which covers one request at a time.
func (c *Conn) acquireAddr(client netip.Addr) (addrPlace, *gateway.Problem) {
	s := c.srv
	if s.deps.Addresses.IsExempt(client) {
		return addrPlace{}, nil
	}
	if !c.isFromProxy() {
		wasInUse := c.placeInUse.Swap(true)
		if !wasInUse {
			return addrPlace{conn: c}, nil
		}
	}

	acquired := s.deps.Addresses.Acquire(client)
	if acquired {
		return addrPlace{c, client}, nil
	}
	s.deps.Counters.Refused.Add("per_ip", 1)
	return addrPlace{}, gateway.TooMany(fmt.Sprintf("Too many open requests from your address. The limit is %d (--limit-conns-per-ip).", s.deps.Addresses.Limit()))
}

func (p addrPlace) release() {
	if p.addr.IsValid() {
		p.conn.srv.deps.Addresses.Release(p.addr)
	} else if p.conn != nil {
		p.conn.placeInUse.Store(false)
	}
}

// pace applies a client's rate limits to the requests of a connection. A nil pace has no limit.
type pace struct {
	mu       sync.Mutex
	throttle entrance.Throttle // guarded by mu
}

// requestPace returns the rate limiter for a new request, which is normally that of the connection. A request from a proxy in HTTP/2 gets
// its own, and one from an exempt address gets nil.
func (c *Conn) requestPace() *pace {
	switch {
	case c.srv.deps.Addresses.IsExempt(c.source):
		return nil
	case c.IsHTTP2() && c.isFromProxy(): // the connection carries the requests of all clients
		return new(pace)
	}
	return &c.pace
}

// charge counts the requests and bytes against the rate limits, and returns how long the client must wait.
func (p *pace) charge(s *Server, requests, bytes int) time.Duration {
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.throttle.Frames = requests
	wait := p.throttle.Charge(s.cfg.Rates, time.Now(), bytes)
	if wait > 0 && requests+bytes > 0 {
		s.deps.Counters.Throttled.Add(1)
	}
	return wait
}
