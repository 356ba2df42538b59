package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/pipe"
)

// httpConn is a connection for net/http. It first replays the bytes that the handshake has read, and its Write blocks.
type httpConn struct {
	net.Conn
	handshake *handshake           // stays in Server.handshakes, so that shutdown closes the connection
	ctx       context.Context      // the listener's context, for a later upgrade
	tlsState  *tls.ConnectionState // nil without TLS
	http2     *http2Server         // nil in HTTP/1.1
	drained   chan struct{}
	closeOnce sync.Once

	// Owned by the goroutine that reads.
	buffered []byte
	phase    readPhase

	// Shared by the connection's requests.
	tokens     entrance.TokenCache
	pace       pace
	requests   atomic.Int32 // those for rooms that are open
	placeInUse atomic.Bool  // a request has the connection's own place in Config.ConnsPerIP
	activity   atomic.Int32 // one of the constants below
	readAhead  atomic.Bool  // input has followed the current request, so net/http would not notice that the client leaves
}

// The values of httpConn.activity. In HTTP/2, the handler of a canceled stream may start when the connection is idle again, so only
// an active connection begins to respond.
const (
	connIdle       = iota
	connActive     // net/http has an open request
	connResponding // a request for a room has begun since the connection was last idle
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

func (hs *handshake) passToHTTP1(ctx context.Context) {
	c := hs.handOver(ctx, nil)
	if !hs.srv.http1Conns.enqueue(c) {
		_ = c.Close()
	}
}

// handOver returns the connection, including the bytes already read, for an HTTP server that will own it.
func (hs *handshake) handOver(ctx context.Context, http2 *http2Server) *httpConn {
	hs.enterLastMileWithRequest()
	s := hs.srv
	c := &httpConn{Conn: hs.nc, ctx: ctx, handshake: hs, http2: http2, buffered: bytes.Clone(hs.rd.Buffered()), drained: make(chan struct{}, 1)}
	if tc, ok := hs.nc.(*tls.Conn); ok {
		c.tlsState = new(tc.ConnectionState())
	}
	s.halfOpen.Remove(hs)
	hs.reportRTT(hs.pc.RTT())
	hs.pc.SetLimits(s.pipeOptions(max(s.cfg.Stall, s.cfg.RequestTimeout))) // the window bounds a paused download
	hs.handedOver = true
	hs.http.Store(c)
	return c
}

func (c *httpConn) becomeIdle() {
	c.activity.Store(connIdle)
	if c.http2 != nil {
		c.http2.noteStarted()
		return
	}
	c.phase = becomingIdle
	c.readAhead.Store(false)
}

// SetReadDeadline replaces the HTTP server's idle timeout for the connections of a proxy.
func (c *httpConn) SetReadDeadline(t time.Time) error {
	switch c.phase {
	case becomingIdle:
		c.phase = awaitingRequest
		if hs := c.handshake; hs.srv.addresses.IsProxy(hs.sourceAddr) {
			t = time.Now().Add(proxyIdleTimeout)
		}
	case awaitingRequest:
		c.phase = inRequest
	}
	return c.Conn.SetReadDeadline(t)
}

// Read skips the empty lines that old clients send between requests (RFC 9112 §2.2). net/http does so only after a POST.
func (c *httpConn) Read(p []byte) (n int, err error) {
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

// Write returns when the kernel has taken p. It fails after Config.RequestTimeout without progress.
func (c *httpConn) Write(p []byte) (n int, err error) {
	pc := c.handshake.pc
	if c.tlsState != nil {
		n, err = pc.WriteLayered(c.Conn, p)
	} else {
		n, err = pc.Write(p)
	}
	if err != nil || pc.Pending() == 0 {
		return n, err
	}
	pc.OnDrained(func() { chans.Wake(c.drained) })
	defer pc.OnDrained(nil)
	for pc.Pending() > 0 && pc.Err() == nil {
		<-c.drained
	}
	return n, pc.Err()
}

// writeDeadline returns the time by which an HTTP/2 stream must take its next message. The streams share the connection, so on a
// slow one each waits for all others.
func (c *httpConn) writeDeadline() time.Time {
	return time.Now().Add(c.handshake.srv.cfg.RequestTimeout * time.Duration(max(c.requests.Load(), 1)))
}

// RemoteAddr returns the address from the PROXY header, or else the peer's address.
func (c *httpConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.handshake.sourceAddr, 0))
}

// maxDiscardTime is how long a client may go on with a refused upload. Many read their response only afterwards.
const maxDiscardTime = 10 * time.Second

// CloseWrite ends the output. The connection closes at most maxDiscardTime after the client has received all of it.
func (c *httpConn) CloseWrite() error {
	pipe.NewWriter(c.Conn).CloseAfterFlush(maxDiscardTime)
	return nil
}

// Close waits for the client to close its end, because unread input would reset the connection and discard the last response.
func (c *httpConn) Close() error {
	c.closeOnce.Do(func() {
		hs := c.handshake
		c.activity.Store(connIdle)
		_ = c.CloseWrite()
		c.discardInput()
		_ = hs.pc.Close()
		hs.unregister()
		hs.srv.connClosed(hs.addr)
	})
	return nil
}

// discardInput returns when the connection has ended, or the client has all output and has been silent for Config.Linger.
func (c *httpConn) discardInput() {
	pc := c.handshake.pc
	for {
		_ = pc.SetReadDeadline(time.Now().Add(c.handshake.srv.cfg.Linger))
		n, err := io.Copy(io.Discard, pc.Stream())
		if !errors.Is(err, os.ErrDeadlineExceeded) || n == 0 && pc.Undelivered() == 0 {
			return
		}
	}
}

// reset ends the connection in a way that the client sees as an error.
func (c *httpConn) reset() {
	if tc, ok := c.handshake.pc.Conn.(*net.TCPConn); ok {
		_ = tc.SetLinger(0)
	}
	_ = c.handshake.pc.Close()
}

// owesResponse reports whether closing the connection now could cut a response short.
func (c *httpConn) owesResponse() bool {
	return c.activity.Load() == connResponding || c.handshake.pc.Undelivered() > 0
}
