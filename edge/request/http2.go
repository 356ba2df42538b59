package request

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/trunkline-edge/trunkline/edge/internal/gateway"
	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
)

const (
	// streamWindow is how much of a body an HTTP/2 client may send ahead. The connection's window is much larger, so that an upload
	// whose server does not read delays no other. HTTP2Config accepts a window above its documented 4 MiB.
	streamWindow = 1 << 20
	maxStreams   = 250
)

// http2Server serves one HTTP/2 connection. Each connection has its own http.Server, because net/http sends GOAWAY only when a server
// shuts down permanently, whereas a drain can be canceled.
type http2Server struct {
	out     batchWriter
	server  *http.Server       // has one connection
	started sync.Once          // arranges, once, that the server shuts down when leaving ends
	leaving context.Context    // ends when the client should get GOAWAY
	goAway  context.CancelFunc // ends leaving
}

func newHTTP2Server(server *http.Server, c *Conn) *http2Server {
	h := &http2Server{server: server, out: batchWriter{pc: c.pc, stream: c.Conn, drained: c.drained}}
	h.leaving, h.goAway = context.WithCancel(context.Background())
	server.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams: maxStreams, MaxReadFrameSize: 64 << 10,
		MaxReceiveBufferPerStream: streamWindow, MaxReceiveBufferPerConnection: maxStreams * streamWindow,
	}
	return h
}

// IsHTTP2 reports whether the connection speaks HTTP/2.
func (c *Conn) IsHTTP2() bool { return c.http2 != nil }

// GoAway sends GOAWAY on a connection in HTTP/2, and lets the open streams finish. It does not block, and any goroutine may call it at
// any time.
func (c *Conn) GoAway() {
	if c.http2 != nil {
		c.http2.goAway()
	}
}

// noteStarted arranges for a past or future GoAway to shut the server down. Call it once the HTTP/2 code knows the connection, because an
// earlier Shutdown would miss that connection.
func (h *http2Server) noteStarted() {
	h.started.Do(func() {
		context.AfterFunc(h.leaving, func() {
			_ = h.server.Shutdown(h.leaving) // does not wait, because the context has ended
		})
	})
}

// singleListener is a net.Listener that has one connection.
type singleListener struct{ conn net.Conn }

func (l *singleListener) Accept() (net.Conn, error) {
	conn := l.conn
	if conn == nil {
		return nil, net.ErrClosed
	}
	l.conn = nil
	return conn, nil
}

func (*singleListener) Close() error   { return nil }
func (*singleListener) Addr() net.Addr { return &net.TCPAddr{} }

var problemMisdirected = &gateway.Problem{
	Status: http.StatusMisdirectedRequest, Code: "misdirected", Message: "The connection was opened for another host. Send the request on a new one.",
}

// isMisdirected reports whether a browser has reused the connection for another server, which has the node's address and certificate
// (RFC 9113 §9.1.1). Status 421 makes the browser open a new connection, which a load balancer can route by its server name.
func (c *Conn) isMisdirected(r *http.Request) bool {
	mayBeOtherSite := c.srv.deps.MayBeOtherSite
	if c.http2 == nil || mayBeOtherSite == nil || c.tlsState.ServerName == "" {
		return false
	}

	// Treat only a browser's direct request for another host than the TLS server name as misdirected. An HTTP proxy sends all hosts over
	// one connection on purpose, and would pass the status on. Clients other than browsers also name another host on purpose.
	isForwarded := r.Header["X-Forwarded-For"] != nil || r.Header["Forwarded"] != nil
	isFromBrowser := r.Header["Sec-Fetch-Site"] != nil
	return isFromBrowser && !isForwarded && hostroute.HostOf(r.Host) != hostroute.HostOf(c.tlsState.ServerName) && mayBeOtherSite(r.Host)
}
