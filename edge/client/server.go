package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/internal/metrics"
	"github.com/trunkline-edge/trunkline/internal/panics"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/internal/websocket/deflate"
	"github.com/trunkline-edge/trunkline/wire"
)

// Server accepts clients from listeners and adds them to rooms.
type Server struct {
	cfg       Config
	deps      Deps
	httpTLS   *tls.Config // nil if TLS is disabled
	tcpTLS    *tls.Config
	wheel     timingWheel
	probes    probeQueue
	acks      ackQueue
	created   time.Time
	admitter  entrance.Admitter
	apps      entrance.AppLimits
	addresses *entrance.Addresses
	halfOpen  ratelimit.HalfOpen[*handshake]
	deflated  deflate.Cache
	sites     gateway.Sites
	requests  *request.Server
	counters  metrics.Clients

	sizeWarning *loglimit.Logger
	shedWarning *loglimit.Logger

	mu         sync.Mutex
	handshakes map[*handshake]struct{} // connections without a session, including ordinary HTTP connections
	openConns  int
	stopping   bool

	running sync.WaitGroup // counts the HTTP server and the handlers, the probes, the late acknowledgements, handshake goroutines and open connections; it grows only before shutdown
}

// New validates cfg and d and returns a Server. It starts no goroutines.
func New(cfg Config, d Deps) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	switch {
	case d.Router == nil || d.Auth == nil || d.Policy == nil || d.Handler == nil || d.Log == nil || d.Recorder == nil:
		return nil, errors.New("client: Deps needs Router, Auth, Policy, Handler, Log and Recorder")
	case d.TLS == nil && !cfg.PlainHTTP:
		return nil, errors.New("client: Deps.TLS is required unless Config.PlainHTTP is set")
	}
	s := &Server{cfg: cfg, deps: d, created: time.Now(), handshakes: make(map[*handshake]struct{})}
	s.acks.wake = make(chan struct{}, 1)
	s.sites = gateway.Sites{Route: d.Route, Prefix: cfg.PathPrefix, ClusterHost: d.ClusterHost}
	s.admitter = entrance.Admitter{Auth: d.Auth, Policy: d.Policy, AppRoutes: d.AppRoutes}
	s.apps = entrance.AppLimits{PerApp: cfg.ConnsPerApp, Unlisted: cfg.UnlistedConns, IsListed: d.IsListed}
	s.addresses = entrance.NewAddresses(entrance.AddressConfig{ProxyFrom: cfg.ProxyFrom, ConnsPerIP: cfg.ConnsPerIP, ExemptLoopback: cfg.ExemptLoopback}, d.Log)
	s.sizeWarning = loglimit.New(s.deps.Log, 5*time.Second)
	s.shedWarning = loglimit.New(s.deps.Log, loglimit.Interval)
	if d.TLS != nil {
		// Dynamic record sizing would split the first flushes into many system calls.
		s.tcpTLS = d.TLS.Clone()
		s.tcpTLS.DynamicRecordSizingDisabled = true
		s.httpTLS = s.tcpTLS.Clone()
		s.httpTLS.NextProtos = []string{"h2", "http/1.1"}
	}
	s.requests = s.newRequestServer()
	return s, nil
}

// newRequestServer returns the server for HTTP requests, which shares the admission and the limits with the sessions.
func (s *Server) newRequestServer() *request.Server {
	cfg, d := &s.cfg, &s.deps
	return request.New(request.Config{
		URLTokens: cfg.URLTokens, RequestsPerRoom: cfg.RequestsPerRoom, Rates: cfg.rates(),
		RequestTimeout: cfg.RequestTimeout, FinishWithin: cfg.FinishWithin, KeepAlive: cfg.Ping, Linger: cfg.Linger,
	}, request.Deps{
		Router: d.Router, Handler: d.Handler, Sites: s.sites, Admitter: &s.admitter, Apps: &s.apps, Addresses: s.addresses,
		Memory: d.Memory, Tasks: tasks{s}, Log: d.Log, Counters: &s.counters,
		Settings: s.settingsOf, Draining: s.isDraining, LogPanic: s.LogPanic, WarnOfSize: s.warnOfSize,
		MayBeOtherSite: d.MayBeOtherSite, UsesVersions: d.UsesVersions, OnRequest: d.OnRequest,
	})
}

// tasks implements request.Tasks.
type tasks struct{ s *Server }

func (t tasks) Begin() bool {
	t.s.mu.Lock()
	defer t.s.mu.Unlock()
	if !t.s.stopping {
		t.s.running.Add(1)
	}
	return !t.s.stopping
}

func (t tasks) Done()       { t.s.running.Done() }
func (t tasks) Go(f func()) { t.s.running.Go(f) }

// Run runs the HTTP server and the periodic session checks. When ctx ends, it closes all connections and waits for their
// goroutines to exit.
func (s *Server) Run(ctx context.Context) error {
	if s.httpTLS != nil && request.HasHTTP2Holes(runtime.Version()) {
		s.deps.Log.Warn("this build's Go has security holes in its HTTP/2 server; build the node with Go 1.27.2 or later", "go", runtime.Version())
	}
	s.running.Go(s.requests.Run)
	s.running.Go(func() { s.probes.run(ctx, s.deps.Load) })
	s.running.Go(func() { s.acks.run(ctx) })
	wasDraining := false
	for chans.Sleep(ctx, s.cfg.Ping/wheelSlots) {
		s.sweep(time.Now())
		s.requests.Sweep()
		isDraining := s.isDraining()
		if isDraining && !wasDraining {
			s.sendHTTP2Away()
		}
		wasDraining = isDraining
	}
	s.shutdown()
	s.requests.Close()
	overdue := time.AfterFunc(min(s.cfg.Linger, maxGoAwayTime), s.closeHTTPConns)
	defer overdue.Stop()
	s.running.Wait()
	return nil
}

// maxGoAwayTime is how long a stop waits for an HTTP/2 client to read its GOAWAY and to close its end.
const maxGoAwayTime = 500 * time.Millisecond

func (s *Server) closeHTTPConns() {
	for _, hs := range s.httpConns() {
		_ = hs.pc.Close()
	}
}

// shutdown rejects new connections, and closes the existing ones or asks their clients to.
func (s *Server) shutdown() {
	s.mu.Lock()
	s.stopping = true
	for hs := range s.handshakes {
		if c := hs.http.Load(); c != nil && c.IsHTTP2() {
			c.GoAway()
		} else {
			_ = hs.pc.Close()
		}
	}
	s.mu.Unlock()
	for _, c := range s.wheel.all() {
		c.Close(wire.CodeGoingAway, "")
		_ = c.pc.SetReadDeadline(time.Now().Add(s.cfg.Linger))
	}
}

// registerClient replaces a finished handshake with its client, and adds the client to the sweep. It holds s.mu throughout,
// so that shutdown cannot miss the connection.
func (s *Server) registerClient(hs *handshake) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.handshakes, hs)
	s.wheel.add(hs.c)
}

func (s *Server) isStopping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopping
}

// admit waits for a slot, and registers a new connection. During shutdown it closes nc and returns nil.
func (s *Server) admit(nc net.Conn) *handshake {
	hs := &handshake{srv: s, acceptedAt: time.Now()}
	hs.pc = pipe.NewConn(nc, s.pipeOptions(s.cfg.Stall))
	hs.nc = hs.pc
	hs.pc.TakeSlot(s.deps.Slots)
	if !s.addHandshake(hs, nil) {
		hs.pc.ReleaseSlot()
		_ = nc.Close()
		return nil
	}
	return hs
}

func (s *Server) pipeOptions(stall time.Duration) pipe.Options {
	return pipe.Options{MaxPending: math.MaxInt32, Stall: stall, MaxDelay: s.cfg.MaxDelay, Budget: s.deps.Memory}
}

// addHandshake registers hs, which takes its connection over from old, or has a new one if old is nil. It returns false during
// shutdown.
func (s *Server) addHandshake(hs, old *handshake) bool {
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		return false
	}
	if old == nil {
		s.openConns++
		s.running.Add(1) // until connClosed
	}
	s.running.Add(1) // until hs.run returns
	delete(s.handshakes, old)
	s.handshakes[hs] = struct{}{}
	s.mu.Unlock()
	s.addHalfOpen(hs)
	return true
}

// addHalfOpen evicts a random handshake above MaxHalfOpen, so that idle connections cannot lock out new clients.
func (s *Server) addHalfOpen(hs *handshake) {
	if evicted, ok := s.halfOpen.Add(hs, s.cfg.MaxHalfOpen); ok {
		_ = evicted.pc.Close()
		s.counters.Refused.Add("half_open", 1)
		s.shedWarning.Warn("closed a connection, because too many have yet to finish their handshake", "limit", s.cfg.MaxHalfOpen)
	}
}

// connClosed removes a connection from the total and per-address counts.
func (s *Server) connClosed(addr netip.Addr) {
	s.addresses.Release(addr)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.openConns--
	s.running.Done()
}

// LogPanic counts and logs a panic that has ended a client's connection. Call it from the deferred function that recovered r.
func (s *Server) LogPanic(r any) {
	s.counters.Panics.Add(1)
	s.deps.Log.Error("a client connection panicked", panics.Attr(r))
}

// closeOnPanic recovers and logs a panic, and closes the connection. Defer it in code that runs outside the client's reader
// goroutine.
func (c *client) closeOnPanic() {
	if p := recover(); p != nil {
		c.srv.LogPanic(p)
		_ = c.pc.Close()
	}
}

// Collect emits the server's connection and handshake metrics.
func (s *Server) Collect(emit metrics.Emit) {
	s.mu.Lock()
	s.counters.HalfOpen.Store(int64(s.halfOpen.Len()))
	s.counters.Sockets.Store(int64(s.openConns))
	s.mu.Unlock()
	metrics.Collect(emit, &s.counters)
}

// settingsOf returns an app's settings. Without Deps.Settings, its size limit for messages applies to everything.
func (s *Server) settingsOf(app wire.AppID) AppSettings {
	if s.deps.Settings != nil {
		return s.deps.Settings(app)
	}
	_, maxMessage := s.deps.Policy(app)
	return AppSettings{MaxBody: int64(maxMessage), MaxBodyFlag: "--max-message", MaxAgentMessage: maxMessage}
}

// warnOfSize logs a refusal with 1009 or 413. reason names the limit and its setting.
func (s *Server) warnOfSize(app wire.AppID, reason string) {
	s.sizeWarning.Warn("refused input above a size limit", "app", app.String(), "reason", reason)
}

// CheckIdle returns an error that names what the server still counts. Once Run has returned, that is a leak.
func (s *Server) CheckIdle() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	open, halfOpen, preludes, sessions := s.openConns, s.halfOpen.Len(), len(s.handshakes), s.wheel.len()
	if open != 0 || halfOpen+preludes+sessions > 0 {
		return fmt.Errorf("left behind: %d open, %d half-open, %d without a session, %d sessions", open, halfOpen, preludes, sessions)
	}
	addresses, apps, long := s.addresses.Len(), s.apps.Len(), s.requests.CountLong()
	if addresses+apps+long > 0 || s.requests.HasOpen() {
		return fmt.Errorf("left behind: %d addresses, %d apps, %d long requests, open requests: %v", addresses, apps, long, s.requests.HasOpen())
	}
	return nil
}
