package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// idleHTTP is how long a kept-alive HTTP connection may wait for its next request.
const idleHTTP = time.Minute

// http serves one connection on the HTTP port. Depending on the first request, it upgrades the connection or passes it to
// the HTTP server.
func (hs *handshake) http(ctx context.Context) {
	if !hs.resolveAddr(hs.srv.cfg.ProxyHTTP) {
		return
	}
	// An HTTP proxy serves many clients, so it is exempt from ConnsPerIP. Its WebSocket clients are counted below, by their
	// forwarded addresses.
	if !hs.srv.isProxy(hs.from) && !hs.admitAddr(hs.from) {
		if hs.srv.cfg.PlainHTTP {
			_, _ = hs.pc.Write([]byte("HTTP/1.1 429 Too Many Requests\r\nRetry-After: 5\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"))
		}
		return
	}
	if !hs.negotiateTLS(hs.srv.httpTLS, hs.srv.cfg.PlainHTTP) {
		if hs.rd != nil {
			hs.reject(http.StatusBadRequest, "tls_required", "This port requires TLS.")
		}
		return
	}
	n, status := hs.readHead()
	if n == 0 {
		if status != 0 {
			hs.reject(status, "bad_request", "")
		}
		return
	}
	raw := hs.rd.Buffered()[:n]
	var h head
	switch status := h.parse(raw); {
	case status != http.StatusOK:
		hs.fail("bad_request")
		hs.reject(status, "bad_request", "")
	case !h.upgrade:
		hs.handOver()
	case h.body:
		hs.fail("bad_request")
		hs.reject(http.StatusBadRequest, "bad_request", "An upgrade request must not have a body.")
	case hs.srv.isProxy(hs.from) && !hs.admitAddr(forwarded(hs.from, hs.srv.isProxy, h.xForwardedFor, h.forwarded)):
		hs.reject(http.StatusTooManyRequests, "too_many_connections", "Too many connections from your address.")
	default:
		hs.upgrade(ctx, &h, raw)
	}
}

// readHead reads the request head and returns its size. On failure it returns 0 and the HTTP status to send, if any.
func (hs *handshake) readHead() (n, status int) {
	for seen := 0; ; {
		b, err := hs.rd.Fill(seen + 1)
		if beginsWithProxyHeader(b) {
			hs.fail("proxy_header")
			return 0, http.StatusBadRequest
		}
		if len(b) > seen {
			if n := headEnd(b[:min(len(b), maxHead)], seen); n > 0 {
				return n, 0
			}
			seen = len(b)
		}
		switch {
		case bytes.HasPrefix(b, []byte(wire.Magic)): // fail fast if a backend dialed the wrong port
			hs.fail("bad_request")
			return 0, http.StatusBadRequest
		case seen >= maxHead:
			hs.fail("head_too_big")
			return 0, http.StatusRequestHeaderFieldsTooLarge
		case errors.Is(err, os.ErrDeadlineExceeded):
			hs.fail("slow")
			return 0, http.StatusRequestTimeout
		case err != nil:
			hs.fail("silent")
			return 0, 0
		}
	}
}

// reject sends an error response in the API's format and closes the connection.
func (hs *handshake) reject(status int, code, message string) {
	if message == "" {
		message = http.StatusText(status) + "."
	}
	body := fmt.Sprintf(`{"code":%q,"message":%q}`, code, message)
	_, _ = fmt.Fprintf(hs.nc, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s",
		status, http.StatusText(status), len(body), body)
	hs.closeGracefully()
}

// switchProtocols completes or rejects the WebSocket upgrade request in raw. It accepts the native subprotocol only if offer
// is true. native reports whether that subprotocol was negotiated.
func (hs *handshake) switchProtocols(raw []byte, offer bool) (native, ok bool) {
	up := ws.Upgrader{}
	if offer {
		up.Protocol = func(p []byte) bool { return string(p) == subprotocol }
	}
	result, err := up.Upgrade(struct {
		io.Reader
		io.Writer
	}{bytes.NewReader(raw), hs.nc})
	if err != nil {
		hs.fail("bad_upgrade")
		hs.closeGracefully()
		return false, false
	}
	return result.Protocol == subprotocol, true
}

// handOver passes the connection and its buffered bytes to the HTTP server.
func (hs *handshake) handOver() {
	c := &httpConn{Conn: hs.nc, handshake: hs, buffered: bytes.Clone(hs.rd.Buffered())}
	hs.markComplete()
	hs.reportRTT(hs.pc.RTT())
	hs.handedOver, hs.isHTTP = true, true
	if !hs.srv.handoff.give(c) {
		_ = c.Close()
	}
}

// httpConn is a connection for the HTTP server. It first replays the bytes that the handshake has read.
type httpConn struct {
	net.Conn
	handshake *handshake // stays in Server.handshakes, so that shutdown closes the connection
	buffered  []byte
	once      sync.Once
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
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.handshake.from, 0))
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

// handoff is a net.Listener that passes already accepted connections to the HTTP server.
type handoff struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func newHandoff() *handoff {
	return &handoff{conns: make(chan net.Conn), done: make(chan struct{})}
}

func (h *handoff) give(c net.Conn) bool {
	select {
	case h.conns <- c:
		return true
	case <-h.done:
		return false
	}
}

func (h *handoff) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.done:
		return nil, net.ErrClosed
	}
}

func (h *handoff) Close() error {
	h.once.Do(func() { close(h.done) })
	return nil
}

func (h *handoff) Addr() net.Addr { return &net.TCPAddr{} }

// tlsKey is the context key of a request's TLS state.
type tlsKey struct{}

func (s *Server) newHTTPServer() *http.Server {
	return &http.Server{
		Handler:           http.HandlerFunc(s.serveRequest),
		ReadHeaderTimeout: s.cfg.Handshake,
		IdleTimeout:       idleHTTP,
		MaxHeaderBytes:    maxHead - 4<<10, // net/http adds 4 KiB of its own
		ErrorLog:          slog.NewLogLogger(s.deps.Log.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if tc, ok := c.(*httpConn).Conn.(*tls.Conn); ok {
				state := tc.ConnectionState()
				return context.WithValue(ctx, tlsKey{}, &state)
			}
			return ctx
		},
	}
}

// serveRequest calls Deps.Handler with Request.TLS and the client's real address filled in. It also rejects requests with
// too many headers, sets a deadline for reading the body, and counts panics.
func (s *Server) serveRequest(w http.ResponseWriter, r *http.Request) {
	if state, ok := r.Context().Value(tlsKey{}).(*tls.ConnectionState); ok {
		r.TLS = state
	}
	if from, err := netip.ParseAddrPort(r.RemoteAddr); err == nil && s.isProxy(from.Addr()) {
		client := forwarded(from.Addr(), s.isProxy, r.Header.Values("X-Forwarded-For"), r.Header.Values("Forwarded"))
		r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
		w.Header().Set("Connection", "close") // the proxy must not reuse this connection, which can no longer be upgraded
	}
	lines := 0
	for _, values := range r.Header {
		lines += len(values)
	}
	if lines > maxHeaders {
		w.Header().Set("Connection", "close")
		http.Error(w, `{"code":"bad_request","message":"Too many header lines."}`, http.StatusRequestHeaderFieldsTooLarge)
		return
	}
	size := r.ContentLength
	if size < 0 {
		size = maxBody
	}
	allowed := s.cfg.Handshake + time.Duration(min(size, maxBody))*time.Second/time.Duration(s.cfg.MinRate)
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(allowed))
	defer func() {
		if p := recover(); p != nil {
			if p != http.ErrAbortHandler { //nolint:errorlint // that is how net/http compares it
				s.logPanic(p)
			}
			panic(http.ErrAbortHandler)
		}
	}()
	s.deps.Handler.ServeHTTP(w, r)
}

// maxBody caps the body size that the read deadline is computed from. Handlers enforce their own size limits.
const maxBody = 16 << 20
