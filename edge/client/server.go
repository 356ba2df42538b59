package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/panics"
	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

// Server accepts clients from listeners and adds them to rooms.
type Server struct {
	cfg     Config
	d       Deps
	httpTLS *tls.Config // nil: none
	tcpTLS  *tls.Config
	web     *http.Server
	handoff *handoff
	wheel   wheel
	perHost ratelimit.Quota[netip.Prefix]
	perApp  ratelimit.Quota[wire.AppID]
	half    ratelimit.HalfOpen[*handshake]
	count   counters

	mu         sync.Mutex
	handshakes map[*handshake]struct{} // connections whose client has not joined, and those of the HTTP server
	open       int                     // all connections
	ending     bool
	ended      chan struct{} // closed when ending and none is open

	running sync.WaitGroup // the goroutines of handshakes; Add only under mu and before ending
}

// New checks cfg and d; it starts nothing.
func New(cfg Config, d Deps) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	switch {
	case d.Router == nil || d.Auth == nil || d.Policy == nil || d.Handler == nil || d.Log == nil:
		return nil, errors.New("client server needs a router, an authenticator, a policy, a handler and a log")
	case d.TLS == nil && !cfg.PlainHTTP:
		return nil, errors.New("client server needs a TLS configuration unless PlainHTTP is set")
	}
	if d.Clock == nil {
		d.Clock = systemClock{}
	}
	s := &Server{cfg: cfg, d: d, handshakes: make(map[*handshake]struct{}), ended: make(chan struct{})}
	if d.TLS != nil {
		// Small records at the beginning of a connection would make many system calls of one flush.
		s.tcpTLS = d.TLS.Clone()
		s.tcpTLS.DynamicRecordSizingDisabled = true
		s.httpTLS = s.tcpTLS.Clone()
		s.httpTLS.NextProtos = []string{"http/1.1"}
	}
	s.handoff = newHandoff()
	s.web = s.newWeb()
	return s, nil
}

// Run owns pings, expiry and the HTTP server. When ctx ends it closes every connection and returns when all have ended.
func (s *Server) Run(ctx context.Context) error {
	served := make(chan error, 1)
	go func() { served <- s.web.Serve(s.handoff) }()
	err := s.sweep(ctx, served)
	s.shut()
	_ = s.web.Close()
	<-s.ended
	s.running.Wait()
	if err == nil {
		<-served
	}
	return err
}

// sweep turns the wheel until ctx ends or the HTTP server fails.
func (s *Server) sweep(ctx context.Context, served <-chan error) error {
	tick := make(chan struct{}, 1)
	for {
		stop := s.d.Clock.AfterFunc(s.cfg.Ping/wheelSlots, func() { tick <- struct{}{} })
		select {
		case <-ctx.Done():
			stop()
			return nil
		case err := <-served:
			stop()
			return fmt.Errorf("serve HTTP: %w", err)
		case <-tick:
			now := s.d.Clock.Now()
			s.wheel.turn(func(c *client) { s.examine(c, now) })
		}
	}
}

// shut refuses further connections and closes the others.
func (s *Server) shut() {
	s.mu.Lock()
	s.ending = true
	if s.open == 0 {
		close(s.ended)
	}
	for hs := range s.handshakes {
		_ = hs.pc.Close()
	}
	s.mu.Unlock()
	for _, c := range s.wheel.all() {
		c.Close(wire.CodeGoingAway, "")
		_ = c.pc.SetReadDeadline(time.Now().Add(s.cfg.Linger))
	}
}

// isEnding reports whether the server has stopped waiting for its clients.
func (s *Server) isEnding() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ending
}

// Drain tells every client to connect elsewhere. Native clients get a go-away at once, so that they can prepare. Then all clients
// are closed, spread evenly over the given time. Drain returns when all sessions have ended or ctx has.
func (s *Server) Drain(ctx context.Context, spread time.Duration) error {
	all := s.wheel.all()
	for _, c := range all {
		c.control(wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway, Payload: []byte(wire.CodeGoingAway.Reason())})
		c.Flush()
	}
	tick := make(chan struct{}, 1)
	pause := func(d time.Duration) bool {
		stop := s.d.Clock.AfterFunc(d, func() { tick <- struct{}{} })
		defer stop()
		select {
		case <-tick:
			return true
		case <-ctx.Done():
			return false
		}
	}
	const steps = 20
	for i := range steps {
		for _, c := range all[len(all)*i/steps : len(all)*(i+1)/steps] {
			c.Close(wire.CodeGoingAway, "")
		}
		if len(all) > 0 && spread > 0 && !pause(spread/steps) {
			return ctx.Err()
		}
	}
	for s.wheel.len() > 0 {
		if !pause(10 * time.Millisecond) {
			return ctx.Err()
		}
		for _, c := range s.wheel.all() {
			c.Close(wire.CodeGoingAway, "")
		}
	}
	return nil
}

// ServeHTTP accepts HTTP and WebSocket clients from ln until ctx ends, and closes ln. Their connections last until
// Run's context ends.
func (s *Server) ServeHTTP(ctx context.Context, ln net.Listener) error {
	return s.accept(ctx, ln, (*handshake).http)
}

// ServeTCP accepts TCP clients, legacy and native, from ln until ctx ends, and closes ln.
func (s *Server) ServeTCP(ctx context.Context, ln net.Listener) error {
	return s.accept(ctx, ln, (*handshake).tcp)
}

func (s *Server) accept(ctx context.Context, ln net.Listener, serve func(*handshake, context.Context)) error {
	stop := context.AfterFunc(ctx, func() { _ = ln.Close() })
	defer stop()
	defer func() { _ = ln.Close() }()
	for wait := time.Duration(0); ; {
		nc, err := ln.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				_ = nc.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept clients: %w", err)
		case err != nil:
			// Out of descriptors, most likely: those that are open go on, and so does this, slower.
			wait = min(max(2*wait, 5*time.Millisecond), time.Second)
			s.d.Log.Warn("cannot accept a client", "err", err, "retry", wait)
			s.sleep(ctx, wait)
			continue
		}
		wait = 0
		if hs := s.admit(nc); hs != nil {
			go hs.run(ctx, serve)
		}
	}
}

func (s *Server) sleep(ctx context.Context, d time.Duration) {
	tick := make(chan struct{}, 1)
	stop := s.d.Clock.AfterFunc(d, func() { tick <- struct{}{} })
	defer stop()
	select {
	case <-tick:
	case <-ctx.Done():
	}
}

// admit registers a new connection, or closes it if the server stops. If there are too many unfinished handshakes, admit closes a
// random one of them, so that idle connections cannot keep others out.
func (s *Server) admit(nc net.Conn) *handshake {
	hs := &handshake{srv: s}
	hs.pc = pipe.NewConn(nc, pipe.Options{
		MaxPending: math.MaxInt32, Stall: s.cfg.Stall, Patience: s.cfg.Patience, Budget: s.d.Memory,
	})
	hs.nc = hs.pc
	s.mu.Lock()
	if s.ending {
		s.mu.Unlock()
		_ = nc.Close()
		return nil
	}
	s.running.Add(1)
	s.open++
	s.handshakes[hs] = struct{}{}
	s.mu.Unlock()
	if evicted, ok := s.half.Add(hs, s.cfg.MaxHalfOpen); ok {
		_ = evicted.pc.Close()
		s.count.refused.Add("half_open", 1)
	}
	return hs
}

// appFull reports whether the app has reached its session limit.
func (s *Server) appFull(app wire.AppID) bool {
	return s.cfg.ConnsPerApp > 0 && s.perApp.Used(app) >= s.cfg.ConnsPerApp
}

// departed is called when a connection that admit has counted is closed.
func (s *Server) departed(addr netip.Addr) {
	s.perHost.Release(ratelimit.Host(addr))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
	if s.ending && s.open == 0 {
		close(s.ended)
	}
}

// panicked counts a panic that ends one connection only.
func (s *Server) panicked(r any) {
	s.count.panics.Add(1)
	s.d.Log.Error("a client connection panicked", panics.Attr(r))
}

// recovered recovers from a panic of a timer or another goroutine beside the reader, and ends the connection. It has to be deferred.
func (c *client) recovered() {
	if p := recover(); p != nil {
		c.srv.panicked(p)
		_ = c.pc.Close()
	}
}

// systemClock is the machine's clock.
type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }

func (systemClock) AfterFunc(d time.Duration, f func()) func() bool { return time.AfterFunc(d, f).Stop }
