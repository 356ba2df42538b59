package client

//lint:file-ignore SA1019 Before Go 1.27, only the deprecated API runs the server of x/net, which has the security fixes.

import (
	"context"
	"net"
	"net/http"
	"sync"

	"golang.org/x/net/http2"
)

const (
	// streamWindow is how much of a body an HTTP/2 client may send ahead. The connection's window is much larger, so that an upload
	// whose server does not read holds up no other. http.HTTP2Config allows no window of that size, but http2.Server does.
	streamWindow = 1 << 20
	maxStreams   = 250
)

// http2Server serves one connection. Each has a server of its own, because net/http sends GOAWAY only when a server shuts down for
// good, and a drain can be canceled.
//
// Up to Go 1.26, it runs the HTTP/2 code of x/net, whose version go.mod decides, instead of the copy in the standard library. From Go 1.27
// on, x/net calls the standard library.
type http2Server struct {
	server  *http.Server
	started sync.Once
	leaving context.Context
	// goAway sends GOAWAY, and lets the open streams finish. It does not block, and any goroutine may call it at any time.
	goAway context.CancelFunc
}

func (hs *handshake) passToHTTP2(ctx context.Context) {
	h := &http2Server{server: hs.srv.newHTTPServer(true)}
	h.leaving, h.goAway = context.WithCancel(context.Background())
	_ = http2.ConfigureServer(h.server, &http2.Server{ // fails only for the cipher suites of a TLSConfig
		MaxConcurrentStreams: maxStreams, MaxReadFrameSize: 64 << 10,
		MaxUploadBufferPerStream: streamWindow, MaxUploadBufferPerConnection: maxStreams * streamWindow,
	})
	_ = h.server.Serve(&singleListener{hs.handOver(ctx, h)}) // returns as soon as the connection has its goroutine
}

// noteStarted is called once the HTTP/2 code knows the connection. An earlier Shutdown would miss it.
func (h *http2Server) noteStarted() {
	h.started.Do(func() {
		context.AfterFunc(h.leaving, func() {
			_ = h.server.Shutdown(h.leaving) // does not wait, because the context has ended
		})
	})
}

// sendHTTP2Away tells the clients of all HTTP/2 connections to take their next request elsewhere.
func (s *Server) sendHTTP2Away() {
	for _, c := range s.httpConns() {
		if c.http2 != nil {
			c.http2.goAway()
		}
	}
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
