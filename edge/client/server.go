package client

import (
	"context"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/gateway"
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
	cfg        Config
	deps       Deps
	httpTLS    *tls.Config // nil if TLS is disabled
	tcpTLS     *tls.Config
	http1      *http.Server
	http1Conns *handoffListener
	wheel      timingWheel
	probes     probeQueue
	acks       ackQueue
	created    time.Time
	admitter   entrance.Admitter
	apps       entrance.AppLimits
	addresses  *entrance.Addresses
	halfOpen   ratelimit.HalfOpen[*handshake]
	deflated   deflate.Cache
	sites      gateway.Sites
	requests   openRequests
	counters   metrics.Clients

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
	s.http1, s.http1Conns = s.newHTTPServer(false), newHandoffListener()
	s.requests.reports.Interval = time.Second
	return s, nil
}

// Run runs the HTTP server and the periodic session checks. When ctx ends, it closes all connections and waits for their
// goroutines to exit.
func (s *Server) Run(ctx context.Context) error {
	if s.httpTLS != nil && hasHTTP2Holes(runtime.Version()) {
		s.deps.Log.Warn("this build's Go has security holes in its HTTP/2 server; build the node with Go 1.27.2 or later", "go", runtime.Version())
	}
	s.running.Go(func() { _ = s.http1.Serve(s.http1Conns) }) // the listener fails only when the server closes it
	s.running.Go(func() { s.probes.run(ctx, s.deps.Load) })
	s.running.Go(func() { s.acks.run(ctx) })
	wasDraining := false
	for chans.Sleep(ctx, s.cfg.Ping/wheelSlots) {
		s.sweep(time.Now())
		s.requests.sweep()
		isDraining := s.isDraining()
		if isDraining && !wasDraining {
			s.sendHTTP2Away()
		}
		wasDraining = isDraining
	}
	s.shutdown()
	_ = s.http1.Close()
	overdue := time.AfterFunc(min(s.cfg.Linger, maxGoAwayTime), s.closeHTTPConns)
	defer overdue.Stop()
	s.running.Wait()
	return nil
}

// maxGoAwayTime is how long a stop waits for an HTTP/2 client to read its GOAWAY and to close its end.
const maxGoAwayTime = 500 * time.Millisecond

func (s *Server) closeHTTPConns() {
	for _, c := range s.httpConns() {
		_ = c.handshake.pc.Close()
	}
}

// shutdown rejects new connections, and closes the existing ones or asks their clients to.
func (s *Server) shutdown() {
	s.mu.Lock()
	s.stopping = true
	for hs := range s.handshakes {
		if c := hs.http.Load(); c != nil && c.http2 != nil {
			c.http2.goAway()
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
