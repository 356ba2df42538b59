package request

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/internal/gateway"
	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/internal/network/forwarded"
	"github.com/trunkline-edge/trunkline/wire"
)

// Config has the settings of a Server.
type Config struct {
	// URLTokens allows a token in the query.
	URLTokens bool
	// RequestsPerRoom is the maximum number of open requests per room. Zero means unlimited.
	RequestsPerRoom int
	// Rates limits the requests and bytes of each connection. A request counts as a message.
	Rates entrance.Rates
	// RequestTimeout is how long a request or an upgrade waits for the head of its response. It is positive.
	RequestTimeout time.Duration
	// FinishWithin is how long an upload or a download may continue once a drain has asked its client to leave.
	FinishWithin time.Duration
	// KeepAlive is the interval of TCP's probes during an upload, a download or a stream.
	KeepAlive time.Duration
	// Linger is how long the server waits for a silent client to close its end, and for the rest of a response after a broken upload.
	Linger time.Duration
}

// Router is the part of entrance.Router that requests use.
type Router interface {
	Request(ctx context.Context, r *entrance.JoinRequest, to entrance.Responder) (entrance.Attempt, *entrance.Refusal)
}

// Tasks counts the goroutines for which the node waits when it stops.
type Tasks interface {
	// Begin counts the calling goroutine until Done. It returns false, and counts nothing, once the node is stopping.
	Begin() bool
	// Done ends the counting that Begin has started.
	Done()
	// Go runs f in a counted goroutine. The calling goroutine must already be counted.
	Go(f func())
}

// Deps has the dependencies of a Server. A field may be nil only if its comment says so, and no function may block.
type Deps struct {
	Router    Router
	Handler   http.Handler // serves all requests except upgrades and those for rooms or Files
	Files     Files        // may be nil
	Sites     gateway.Sites
	Admitter  *entrance.Admitter
	Apps      *entrance.AppLimits // shared with the sessions
	Addresses *entrance.Addresses // shared with the sessions
	Memory    *memory.Budget      // nil means unlimited
	Slots     *overload.Slots     // nil means unlimited
	Tasks     Tasks
	Log       *slog.Logger
	Counters  *metrics.Clients

	// Settings returns those settings of an app that are not part of its policy, such as the size limit for a request's body.
	Settings func(wire.AppID) entrance.AppSettings
	// Draining reports whether clients should send their next request to another node.
	Draining func() bool
	// LogPanic counts and logs a recovered panic.
	LogPanic func(recovered any)
	// WarnOfSize logs a response with status 413.
	WarnOfSize func(app wire.AppID, reason string)
	// MayBeOtherSite, if set, reports whether a Host header may name another server that has the node's certificate.
	MayBeOtherSite func(header string) bool
	// UsesVersions, if set, reports whether the query parameter backendVersion selects the backend for a request to a room.
	UsesVersions func(wire.AppID, wire.RoomID) bool
	// OnRequest, if set, is called for each request to a room of a known app, when its response begins or its client has left.
	OnRequest func(app wire.AppID, statusClass string, waited time.Duration)
}

// Server serves HTTP on the connections that it is handed. It passes each request to a room, the static files or the API, and gives a
// connection back for a WebSocket upgrade.
type Server struct {
	cfg        Config           // never changes
	deps       Deps             // never changes
	http1      *http.Server     // serves all connections in HTTP/1.1; each one in HTTP/2 has its own server
	http1Conns *handoffListener // the only listener of http1
	requests   openRequests     // has its own locks
	reports    loglimit.Limiter // bounds request.reportToAgent for each app; has its own lock
}

// New returns a Server. It starts no goroutines.
func New(cfg Config, d Deps) *Server {
	s := &Server{cfg: cfg, deps: d, http1Conns: newHandoffListener()}
	s.http1 = s.newHTTPServer(false)
	s.reports.Interval = time.Second
	return s
}

// Run serves the HTTP/1.1 connections that are passed to Serve, until Close is called. An HTTP/2 connection has its own server.
func (s *Server) Run() {
	_ = s.http1.Serve(s.http1Conns) // the listener fails only when the server closes it
}

// Close ends Run, and closes the connections in HTTP/1.1.
func (s *Server) Close() { _ = s.http1.Close() }

// Serve hands c to net/http, which will close it, and returns once net/http has taken it. After Close, it closes an HTTP/1.1 c itself.
func (s *Server) Serve(c *Conn) {
	if c.http2 != nil {
		_ = c.http2.server.Serve(&singleListener{c})
		return
	}
	taken := s.http1Conns.enqueue(c)
	if !taken {
		_ = c.Close()
	}
}

const (
	// IdleTimeout is how long the server keeps an idle HTTP connection open between requests.
	IdleTimeout = time.Minute
	// ProxyIdleTimeout replaces IdleTimeout on the connections of an HTTP proxy. It outlasts the usual timeouts of proxies' pools, because
	// a proxy answers 502 if it sends a request while the server closes the connection.
	ProxyIdleTimeout = 11 * time.Minute
	// minBodyRate is the slowest upload rate that the server accepts for an HTTP request body, in bytes per second. The timeout
	// for reading a body is entrance.HandshakeTimeout plus the body's transfer time at this rate.
	minBodyRate = 1 << 10
)

const (
	// maxParsedHead is net/http's size limit for a request head. It exceeds http1.MaxHead, so that the handler gets an oversized head, and
	// can tell a long URL from large headers.
	maxParsedHead = 64 << 10
	// maxAPIBody caps the body size used to compute the read deadline of Deps.Handler, which enforces its own size limits.
	maxAPIBody = 16 << 20
)

var problemVersion = &gateway.Problem{Status: http.StatusHTTPVersionNotSupported, Code: "bad_request", Message: "HTTP/2 needs TLS with ALPN."}

// connKey is the context key of a request's *Conn.
type connKey struct{}

// newHTTPServer returns net/http's server for one version of HTTP. It gets its connections after their TLS handshake.
func (s *Server) newHTTPServer(isHTTP2 bool) *http.Server {
	var protocols http.Protocols
	protocols.SetHTTP1(!isHTTP2)
	protocols.SetUnencryptedHTTP2(isHTTP2) // a Conn hides its TLS

	return &http.Server{
		Handler:                      http.HandlerFunc(s.serveRequest),
		Protocols:                    &protocols,
		DisableGeneralOptionsHandler: true, // net/http's handler for "OPTIONS *" sets no deadlines
		ReadHeaderTimeout:            entrance.HandshakeTimeout,
		IdleTimeout:                  IdleTimeout,
		MaxHeaderBytes:               maxParsedHead,
		ErrorLog:                     slog.NewLogLogger(s.deps.Log.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, c)
		},
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateActive {
				c.(*Conn).activity.Store(connActive)
			} else if state == http.StateIdle {
				c.(*Conn).becomeIdle()
			}
		},
	}
}

// serveRequest routes each request of HTTP/1.1 or HTTP/2 to a room, the static site or the API, or gives the connection back for a
// WebSocket upgrade. It first refuses oversized and misdirected requests, and all requests while the node stops.
func (s *Server) serveRequest(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 2 { // each stream has a new goroutine
		growStack()
	}
	mayRun := s.deps.Tasks.Begin() // a handler can outlive its connection
	if !mayRun {
		writeProblem(w, r, problemNodeStops)
		return
	}
	defer s.deps.Tasks.Done()
	defer s.abortOnPanic()

	c := r.Context().Value(connKey{}).(*Conn)
	if p := gateway.CheckSize(r); p != nil {
		s.deps.Counters.Failed.Add("head_too_big", 1)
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
	site, forRoom := s.deps.Sites.Find(r.Host, path, query)
	switch {
	case s.isForFiles(r, site, forRoom):
		serveFile(c, w, r)
	case forRoom:
		serveRoom(c, w, r, site)
	default:
		s.serveAPI(c, w, r)
	}
}

// abortOnPanic recovers a handler's panic, counts and logs it unless it is a deliberate abort, and then aborts the response with
// http.ErrAbortHandler. It must be deferred directly.
func (s *Server) abortOnPanic() {
	if p := recover(); p != nil {
		if p != http.ErrAbortHandler { //nolint:errorlint // net/http also compares this sentinel directly
			s.deps.LogPanic(p)
		}
		panic(http.ErrAbortHandler)
	}
}

// serveAPI calls Deps.Handler with Request.TLS, the client's real address and a proxy's forwarded.Origin filled in, and with a deadline for
// reading the body. It counts a direct client's request against the limit of its address, and refuses it at that limit.
func (s *Server) serveAPI(c *Conn, w http.ResponseWriter, r *http.Request) {
	r.TLS = c.tlsState
	client := s.deps.Addresses.Client(c.source, r.Header["X-Forwarded-For"], r.Header["Forwarded"])
	if c.isFromProxy() {
		r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
	} else {
		place, p := c.acquireAddr(client)
		if p != nil {
			writeProblem(w, r, p)
			return
		}
		defer place.release()
	}
	if s.deps.Addresses.IsProxy(ratelimit.Addr(c.pc.RemoteAddr())) { // an HTTP proxy may also report the client's address in a PROXY header
		r = forwarded.WithOrigin(r)
	}

	size := r.ContentLength
	if size < 0 {
		size = maxAPIBody
	}
	allowed := entrance.HandshakeTimeout + time.Duration(min(size, maxAPIBody))*time.Second/minBodyRate
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(allowed))
	s.deps.Handler.ServeHTTP(w, r)
}

// limitAnswerTime sets the deadlines for the node's own response: entrance.HandshakeTimeout to read, and IdleTimeout to write. A client
// that neither ends its request nor reads thus cannot hold a handler.
func limitAnswerTime(w http.ResponseWriter) {
	controller := http.NewResponseController(w)
	_ = controller.SetReadDeadline(time.Now().Add(entrance.HandshakeTimeout))
	_ = controller.SetWriteDeadline(time.Now().Add(IdleTimeout))
}

// writeProblem sends p as the node's own response, with its status, headers and body, under the deadlines of limitAnswerTime.
func writeProblem(w http.ResponseWriter, r *http.Request, p *gateway.Problem) {
	limitAnswerTime(w)
	body := p.Encode(w.Header(), r.Header.Get("Origin"))
	w.WriteHeader(p.Status)
	_, _ = w.Write(body)
}

// handoffListener is a net.Listener that passes already accepted connections to the HTTP server.
type handoffListener struct {
	conns chan net.Conn // unbuffered, so that no connection is left behind
	done  chan struct{} // closed by the first Close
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
