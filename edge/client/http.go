package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/internal/forwarded"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// httpIdleTimeout is how long the server keeps an idle HTTP connection open between requests.
	httpIdleTimeout = time.Minute
	// proxyIdleTimeout applies to the connections of an HTTP proxy instead. It outlasts the usual timeouts of their pools, because
	// a proxy answers 502 if it sends a request while the server closes the connection.
	proxyIdleTimeout = 11 * time.Minute
	// minBodyRate is the slowest upload rate that the server accepts for an HTTP request body, in bytes per second. The timeout
	// for reading a body is handshakeTimeout plus the body's transfer time at this rate.
	minBodyRate = 1 << 10
)

// serveHTTP serves a new connection on the HTTP port.
func (hs *handshake) serveHTTP(ctx context.Context) {
	if !hs.resolveAddr(hs.srv.cfg.ProxyHTTP) {
		return
	}
	// An HTTP proxy serves many clients, so it is exempt from ConnsPerIP. Its WebSocket clients are counted below, by their
	// forwarded addresses.
	if !hs.srv.isProxy(hs.sourceAddr) && !hs.admitAddr(hs.sourceAddr) {
		if hs.srv.cfg.PlainHTTP {
			_, _ = hs.pc.Write([]byte("HTTP/1.1 429 Too Many Requests\r\nRetry-After: 5\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"))
		}
		return
	}
	if !hs.negotiateTLS(hs.srv.httpTLS, hs.srv.cfg.PlainHTTP) {
		if hs.rd != nil {
			hs.rejectHTTP(http.StatusBadRequest, "tls_required", "This port requires TLS. Connect with https:// or wss://.")
		}
		return
	}
	hs.serveHead(ctx)
}

// serveHead reads the head of a request. It handles WebSocket upgrades and requests for rooms itself. For any other request it
// passes the connection to the HTTP server, which passes it back for a later one of these.
func (hs *handshake) serveHead(ctx context.Context) {
	var h http1.Request
	n := hs.readRequest(&h)
	for n > 0 {
		site, forRoom := hs.srv.sites.Find(h.Host, h.Path, h.Query)
		switch {
		case !h.IsUpgrade && forRoom:
			n = hs.serveRoomRequests(ctx, &h, n, site)
			continue
		case !h.IsUpgrade:
			hs.passToHTTPServer(ctx)
		case h.HasBody:
			hs.countFailure("bad_request")
			hs.rejectHTTP(http.StatusBadRequest, "bad_request", "An upgrade request must not have a body.")
		case !hs.admitUpgrade(&h):
			hs.rejectHTTP(http.StatusTooManyRequests, "too_many_connections", fmt.Sprintf("Too many connections from your address. The limit is %d (--limit-conns-per-ip).", hs.srv.cfg.ConnsPerIP))
		case forRoom:
			hs.srv.pacer.Wait()
			hs.upgradeForRoom(ctx, &h, n, site)
		case h.Absolute: // the other WebSocket routes are plain paths
			hs.countFailure("not_found")
			hs.rejectHTTP(http.StatusNotFound, "not_found", "")
		default:
			hs.srv.pacer.Wait()
			hs.upgrade(ctx, &h, hs.rd.Buffered()[:n])
		}
		return
	}
}

// admitUpgrade counts a proxy's connection against the address of its client.
func (hs *handshake) admitUpgrade(h *http1.Request) bool {
	addr := hs.clientAddr(h)
	return !hs.srv.isProxy(hs.sourceAddr) || hs.admitAddr(addr)
}

// clientAddr returns the address that a trusted proxy reports, or else that of the connection.
func (hs *handshake) clientAddr(h *http1.Request) netip.Addr {
	xForwardedFor, lines := h.Values("X-Forwarded-For"), h.Values("Forwarded")
	if len(xForwardedFor)+len(lines) > 0 && !hs.srv.isProxy(hs.sourceAddr) {
		hs.srv.warnOfUntrustedProxy(hs.sourceAddr)
	}
	return forwarded.ClientAddr(hs.sourceAddr, hs.srv.isProxy, xForwardedFor, lines)
}

// forwardedScheme returns the scheme that the headers of a proxy report, if any. The caller decides whether to trust it.
func forwardedScheme(h *http1.Request) string {
	return forwarded.ParseOrigin(http.Header{"X-Forwarded-Proto": h.Values("X-Forwarded-Proto"), "Forwarded": h.Values("Forwarded")}).Scheme
}

// readRequest parses the next head into h, and returns its size. It consumes no input. On failure it rejects the request and
// returns 0.
func (hs *handshake) readRequest(h *http1.Request) int {
	n, status := hs.readHead()
	if n > 0 {
		if status = h.Parse(hs.rd.Buffered()[:n]); status == http.StatusOK {
			return n
		}
		hs.countFailure("bad_request")
	}
	if status != 0 {
		hs.rejectHTTP(status, "bad_request", "")
	}
	return 0
}

// readHead reads the request head and returns its size. On failure it returns 0 and the HTTP status to send, if any.
func (hs *handshake) readHead() (n, status int) {
	for seen := 0; ; {
		b, err := hs.rd.Fill(seen + 1)
		if beginsWithProxyHeader(b) {
			hs.countFailure("proxy_header")
			return 0, http.StatusBadRequest
		}
		if len(b) > seen {
			if n := http1.HeadEnd(b[:min(len(b), http1.MaxHead)], seen); n > 0 {
				return n, 0
			}
			seen = len(b)
		}
		switch {
		case bytes.HasPrefix(b, []byte(wire.Magic)), bytes.HasPrefix(b, []byte("{")): // a native or legacy backend
			hs.reportWrongPort()
			hs.countFailure("bad_request")
			return 0, http.StatusBadRequest
		case len(b) > 0 && pipe.IsTLS(b[0]): // with TLS disabled, the peer would otherwise wait for the handshake timeout
			hs.countFailure("tls")
			return 0, http.StatusBadRequest
		case seen >= http1.MaxHead:
			hs.countFailure("head_too_big")
			return 0, http.StatusRequestHeaderFieldsTooLarge
		case errors.Is(err, os.ErrDeadlineExceeded):
			hs.countFailure("slow")
			return 0, http.StatusRequestTimeout
		case err != nil:
			hs.countFailure("silent")
			return 0, 0
		}
	}
}

// rejectHTTP sends an error response in the API's format and closes the connection.
func (hs *handshake) rejectHTTP(status int, code, message string) {
	response := http1.Response{Close: true}
	_, _ = hs.nc.Write(response.AppendProblem(nil, http1.Problem{Status: status, Code: code, Message: message}))
	hs.closeGracefully()
}

// passToHTTPServer transfers ownership of the connection, including the bytes already read, to the HTTP server.
func (hs *handshake) passToHTTPServer(ctx context.Context) {
	c := &httpConn{Conn: hs.nc, ctx: ctx, handshake: hs, buffered: bytes.Clone(hs.rd.Buffered())}
	if tc, ok := hs.nc.(*tls.Conn); ok {
		c.tlsState = new(tc.ConnectionState())
	}
	hs.srv.halfOpen.Remove(hs)
	hs.reportRTT(hs.pc.RTT())
	hs.handedOver, hs.isHTTP = true, true
	if !hs.srv.handoff.enqueue(c) {
		_ = c.Close()
	}
}

// httpConn is a connection for the HTTP server. It first replays the bytes that the handshake has read.
type httpConn struct {
	net.Conn
	handshake *handshake           // stays in Server.handshakes, so that shutdown closes the connection
	ctx       context.Context      // the listener's context, for a later upgrade
	tlsState  *tls.ConnectionState // nil without TLS
	buffered  []byte
	proxyIdle bool // an HTTP proxy's connection has just become idle
	once      sync.Once
}

// SetReadDeadline replaces the HTTP server's idle timeout for the connections of a proxy.
func (c *httpConn) SetReadDeadline(t time.Time) error {
	if c.proxyIdle {
		c.proxyIdle, t = false, time.Now().Add(proxyIdleTimeout)
	}
	return c.Conn.SetReadDeadline(t)
}

func (c *httpConn) Read(p []byte) (int, error) {
	if len(c.buffered) > 0 {
		n := copy(p, c.buffered)
		c.buffered = c.buffered[n:]
		return n, nil
	}
	c.buffered = nil
	return c.Conn.Read(p)
}

// RemoteAddr returns the address from the PROXY header, or else the peer's address.
func (c *httpConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.handshake.sourceAddr, 0))
}

// Close closes the connection after sending the pending bytes.
func (c *httpConn) Close() error {
	c.once.Do(func() {
		if c.handshake.pc.Pending() > 0 {
			pipe.NewWriter(c.Conn).CloseAfterFlush(c.handshake.srv.cfg.Linger)
		} else {
			_ = c.Conn.Close()
		}
		c.handshake.unregister()
		c.handshake.srv.connClosed(c.handshake.addr)
	})
	return nil
}

// handoffListener is a net.Listener that passes already accepted connections to the HTTP server.
type handoffListener struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func newHandoffListener() *handoffListener {
	return &handoffListener{conns: make(chan net.Conn), done: make(chan struct{})}
}

func (h *handoffListener) enqueue(c net.Conn) bool {
	select {
	case h.conns <- c:
		return true
	case <-h.done:
		return false
	}
}

func (h *handoffListener) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.done:
		return nil, net.ErrClosed
	}
}

func (h *handoffListener) Close() error {
	h.once.Do(func() { close(h.done) })
	return nil
}

func (h *handoffListener) Addr() net.Addr { return &net.TCPAddr{} }

// connKey is the context key of a request's *httpConn.
type connKey struct{}

func (s *Server) newHTTPServer() *http.Server {
	return &http.Server{
		Handler:           http.HandlerFunc(s.serveRequest),
		ReadHeaderTimeout: handshakeTimeout,
		IdleTimeout:       httpIdleTimeout,
		MaxHeaderBytes:    http1.MaxHead - 4<<10, // net/http adds 4 KiB of its own
		ErrorLog:          slog.NewLogLogger(s.deps.Log.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, c)
		},
		ConnState: func(nc net.Conn, state http.ConnState) {
			if c := nc.(*httpConn); state == http.StateIdle { // the server sets its idle timeout next
				c.proxyIdle = s.isProxy(c.handshake.sourceAddr)
			}
		},
	}
}

// serveRequest calls Deps.Handler with Request.TLS, the client's real address and a proxy's forwarded.Origin filled in. It
// also rejects requests with too many headers, sets a deadline for reading the body, and counts panics.
func (s *Server) serveRequest(w http.ResponseWriter, r *http.Request) {
	c := r.Context().Value(connKey{}).(*httpConn)
	if s.isForHandshake(r) {
		c.takeBack(w, r)
		return
	}
	r.TLS = c.tlsState
	from := c.handshake.sourceAddr
	if s.isProxy(from) {
		client := forwarded.ClientAddr(from, s.isProxy, r.Header.Values("X-Forwarded-For"), r.Header.Values("Forwarded"))
		r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
	} else if len(r.Header["X-Forwarded-For"])+len(r.Header["Forwarded"]) > 0 {
		s.warnOfUntrustedProxy(from)
	}
	if s.isProxy(c.handshake.peerAddr()) { // an HTTP proxy may also report the client's address in a PROXY header
		r = forwarded.WithOrigin(r)
	}
	lines := 0
	for _, values := range r.Header {
		lines += len(values)
	}
	if lines > http1.MaxHeaders {
		w.Header().Set("Connection", "close")
		http.Error(w, `{"code":"bad_request","message":"Too many header lines."}`, http.StatusRequestHeaderFieldsTooLarge)
		return
	}
	size := r.ContentLength
	if size < 0 {
		size = maxBody
	}
	allowed := handshakeTimeout + time.Duration(min(size, maxBody))*time.Second/minBodyRate
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(allowed))
	defer func() {
		if p := recover(); p != nil {
			if p != http.ErrAbortHandler { //nolint:errorlint // net/http also compares this sentinel directly
				s.LogPanic(p)
			}
			panic(http.ErrAbortHandler)
		}
	}()
	s.deps.Handler.ServeHTTP(w, r)
}

// maxBody caps the body size used to compute a request's read deadline. Handlers enforce their own size limits.
const maxBody = 16 << 20
