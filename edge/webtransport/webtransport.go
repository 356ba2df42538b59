// Package webtransport serves the native protocol to browsers over HTTP/3, on the QUIC port. A session at /connect/APP has
// one bidirectional stream and datagrams.
//
// The server rejects other HTTP requests, a second session on a connection, and additional bidirectional streams. Any origin
// may connect, because the server never authenticates clients by cookie.
//
// webtransport-go runs about ten goroutines per idle session. The QUIC port waits for those that this package starts.
package webtransport

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/webtransport-go"

	"github.com/trunkline-edge/trunkline/edge/quicport"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// ALPN is the protocol name of HTTP/3. Use it as the key for Server.Serve in quicport.Deps.Handlers.
	ALPN = "h3"
	// protocol is the WebTransport subprotocol by which a client asks for the native protocol.
	protocol       = "trunkline.v1"
	maxHeaderBytes = 8 << 10
)

// Server accepts WebTransport sessions at /connect/APP, and passes each session's stream and app to the function that New was given.
type Server struct {
	web   webtransport.Server
	serve func(ctx context.Context, s *quicport.Stream, app wire.AppID)
}

// New returns a Server that calls serve with each client's stream. serve may return while the stream is still in use, and whoever uses the
// stream must close it. window is the receive window per client, in bytes.
func New(window int, serve func(ctx context.Context, s *quicport.Stream, app wire.AppID)) *Server {
	s := &Server{serve: serve}
	mux := http.NewServeMux()
	mux.HandleFunc("CONNECT /connect/{app}", s.handleConnect)

	s.web = webtransport.Server{
		H3: &http3.Server{
			Handler: withoutPrefix(mux), MaxHeaderBytes: maxHeaderBytes,
			ConnContext: func(ctx context.Context, c *quic.Conn) context.Context {
				return context.WithValue(ctx, connectionKey{}, &connection{Conn: c})
			},
		},
		ApplicationProtocols: []string{protocol},
		CheckOrigin:          func(*http.Request) bool { return true },
		// Announce limits of one bidirectional stream, one unidirectional stream and one window of data. Safari requires all three, and Chromium
		// ignores them.
		Config: &webtransport.Config{MaxIncomingStreams: 1, MaxIncomingUniStreams: 1, MaxIncomingData: int64(window)},
	}
	return s
}

// withoutPrefix returns a handler that removes everything before the last "/connect/" from a request's path, and then calls next. Browsers
// use one node URL for both transports, and that URL may have the path prefix of an HTTP proxy, which QUIC bypasses.
func withoutPrefix(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if i := strings.LastIndex(r.URL.Path, "/connect/"); i > 0 {
			r.URL.Path, r.URL.RawPath = r.URL.Path[i:], ""
		}
		next.ServeHTTP(w, r)
	})
}

// connection is a QUIC connection that carries at most one WebTransport session.
type connection struct {
	*quic.Conn
	hasSession atomic.Bool
}

type connectionKey struct{}

// Serve handles HTTP/3 on c until the connection ends. It is a [quicport.Handler].
func (s *Server) Serve(_ context.Context, c *quic.Conn) {
	_ = s.web.ServeQUICConn(c) // fails only if the connection has ended
}

func (s *Server) handleConnect(w http.ResponseWriter, r *http.Request) {
	conn := r.Context().Value(connectionKey{}).(*connection)
	app, err := wire.ParseAppID(r.PathValue("app"))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	if !conn.hasSession.CompareAndSwap(false, true) {
		http.Error(w, "only one session per connection is allowed", http.StatusTooManyRequests)
		return
	}

	session, err := s.web.Upgrade(w, r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	stream, err := session.AcceptStream(r.Context())
	if err != nil || !quicport.CompleteHandshake(conn.Conn) {
		return
	}

	client := quicport.NewStream(conn.Conn, stream, session)
	client.Go(func() { rejectExtraStreams(session) })
	client.Serve(func() { s.serve(r.Context(), client, app) })
}

// rejectExtraStreams resets every additional bidirectional stream that the client opens, until the session ends.
func rejectExtraStreams(session *webtransport.Session) {
	for {
		stream, err := session.AcceptStream(session.Context())
		if err != nil {
			return
		}
		stream.CancelRead(0)
		stream.CancelWrite(0)
	}
}
