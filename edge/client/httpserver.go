package client

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/internal/forwarded"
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

const (
	// maxParsedHead exceeds http1.MaxHead, so that the handler can tell a long URL from large headers.
	maxParsedHead = 64 << 10
	// maxAPIBody caps the body size used to compute the read deadline of Deps.Handler, which enforces its own size limits.
	maxAPIBody = 16 << 20
)

var problemVersion = &gateway.Problem{Status: http.StatusHTTPVersionNotSupported, Code: "bad_request", Message: "HTTP/2 needs TLS with ALPN."}

// connKey is the context key of a request's *httpConn.
type connKey struct{}

// newHTTPServer returns net/http's server for one version of HTTP. It gets its connections after their TLS handshake.
func (s *Server) newHTTPServer(isHTTP2 bool) *http.Server {
	var protocols http.Protocols
	protocols.SetHTTP1(!isHTTP2)
	protocols.SetUnencryptedHTTP2(isHTTP2) // an httpConn hides its TLS
	return &http.Server{
		Handler:                      http.HandlerFunc(s.serveRequest),
		Protocols:                    &protocols,
		DisableGeneralOptionsHandler: true, // it has no deadlines
		ReadHeaderTimeout:            handshakeTimeout,
		IdleTimeout:                  httpIdleTimeout,
		MaxHeaderBytes:               maxParsedHead,
		ErrorLog:                     slog.NewLogLogger(s.deps.Log.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, c)
		},
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateActive {
				c.(*httpConn).activity.Store(connActive)
			} else if state == http.StateIdle {
				c.(*httpConn).becomeIdle()
			}
		},
	}
}

// serveRequest is the handler for both versions of HTTP.
func (s *Server) serveRequest(w http.ResponseWriter, r *http.Request) {
	if !s.beginHandler() {
		writeProblem(w, r, problemNodeStops)
		return
	}
	defer s.running.Done()
	defer s.abortOnPanic()
	c := r.Context().Value(connKey{}).(*httpConn)
	if p := gateway.CheckSize(r); p != nil {
		c.handshake.countFailure("head_too_big")
		w.Header().Set("Connection", "close")
		writeProblem(w, r, p)
		return
	}
	if r.Method == "PRI" { // net/http passes the preface of HTTP/2 on as a request
		writeProblem(w, r, problemVersion)
		return
	}
	if c.isMisdirected(r) {
		writeProblem(w, r, problemMisdirected)
		return
	}
	if r.Method == http.MethodOptions && r.RequestURI == "*" { // some load balancers check a server's health with it
		limitAnswerTime(w)
		w.Header().Set("Content-Length", "0")
		return
	}
	if gateway.IsUpgrade(r) { // HTTP/2 has no such header
		c.takeBack(w, r)
		return
	}
	path, query := gateway.Target(r)
	if site, forRoom := s.sites.Find(r.Host, path, query); forRoom {
		serveRoom(c, w, r, site)
	} else {
		s.serveAPI(c, w, r)
	}
}

// beginHandler makes Run wait for a handler, which can outlive its connection. It returns false during shutdown.
func (s *Server) beginHandler() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopping {
		s.running.Add(1)
	}
	return !s.stopping
}

// abortOnPanic counts and logs a handler's panic. It must be deferred directly.
func (s *Server) abortOnPanic() {
	if p := recover(); p != nil {
		if p != http.ErrAbortHandler { //nolint:errorlint // net/http also compares this sentinel directly
			s.LogPanic(p)
		}
		panic(http.ErrAbortHandler)
	}
}

// serveAPI calls Deps.Handler with Request.TLS, the client's real address and a proxy's forwarded.Origin filled in. It also sets a
// deadline for reading the body.
func (s *Server) serveAPI(c *httpConn, w http.ResponseWriter, r *http.Request) {
	hs := c.handshake
	r.TLS = c.tlsState
	client := hs.srv.addresses.Client(hs.sourceAddr, r.Header["X-Forwarded-For"], r.Header["Forwarded"])
	if s.addresses.IsProxy(hs.sourceAddr) {
		r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
	} else {
		place, p := c.acquireAddr(client)
		if p != nil {
			writeProblem(w, r, p)
			return
		}
		defer place.release()
	}
	if s.addresses.IsProxy(hs.peerAddr()) { // an HTTP proxy may also report the client's address in a PROXY header
		r = forwarded.WithOrigin(r)
	}
	size := r.ContentLength
	if size < 0 {
		size = maxAPIBody
	}
	allowed := handshakeTimeout + time.Duration(min(size, maxAPIBody))*time.Second/minBodyRate
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(allowed))
	s.deps.Handler.ServeHTTP(w, r)
}

// limitAnswerTime frees the handler and the connection of a client that neither ends its request nor reads the node's own answer.
func limitAnswerTime(w http.ResponseWriter) {
	controller := http.NewResponseController(w)
	_ = controller.SetReadDeadline(time.Now().Add(handshakeTimeout))
	_ = controller.SetWriteDeadline(time.Now().Add(httpIdleTimeout))
}

// writeProblem sends an error of the node.
func writeProblem(w http.ResponseWriter, r *http.Request, p *gateway.Problem) {
	limitAnswerTime(w)
	body := p.Encode(w.Header(), r.Header.Get("Origin"))
	w.WriteHeader(p.Status)
	_, _ = w.Write(body)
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
