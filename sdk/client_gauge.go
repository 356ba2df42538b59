package sdk

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/homing"
)

// probeResult is what a probe has found out about a node. rtt counts only if the node is ready.
type probeResult struct {
	ready bool
	rtt   time.Duration
}

// gaugeKey identifies the clients that reach a node in the same way.
type gaugeKey struct {
	target nodeTarget
	tls    *tls.Config
	roots  *x509.CertPool
	dialer *Client // nil unless the client has its own Dial
}

// nodeGauge probes one node for all clients of the process.
type nodeGauge struct {
	users int // guarded by sharedGauges.mu
	dial  func(ctx context.Context, network, addr string) (net.Conn, error)
	url   *url.URL
	http  *http.Transport

	turn     chan struct{} // holds a value while a client uses the fields below
	probedAt time.Time
	last     probeResult
}

var sharedGauges struct {
	mu  sync.Mutex
	all map[gaugeKey]*nodeGauge
}

// gaugeSet has the gauges that one client uses.
type gaugeSet struct {
	c    *Client
	used map[gaugeKey]*nodeGauge
}

// read returns a recent result for each target.
func (s *gaugeSet) read(ctx context.Context, targets []nodeTarget) []probeResult {
	results := make([]probeResult, len(targets))
	var probes sync.WaitGroup
	for i, target := range targets {
		g := s.acquire(target)
		probes.Go(func() { results[i] = g.read(ctx) })
	}
	probes.Wait()
	return results
}

func (s *gaugeSet) acquire(target nodeTarget) *nodeGauge {
	key := gaugeKey{target: target, tls: s.c.cfg.TLS, roots: s.c.cfg.RootCAs}
	if s.c.hasOwnDial {
		key.dialer = s.c
	}
	if g := s.used[key]; g != nil {
		return g
	}
	if s.used == nil {
		s.used = map[gaugeKey]*nodeGauge{}
	}
	sharedGauges.mu.Lock()
	defer sharedGauges.mu.Unlock()
	if sharedGauges.all == nil {
		sharedGauges.all = map[gaugeKey]*nodeGauge{}
	}
	g := sharedGauges.all[key]
	if g == nil {
		g = newNodeGauge(s.c, target)
	}
	g.users++
	sharedGauges.all[key], s.used[key] = g, g
	return g
}

// release closes the gauges that no other client uses.
func (s *gaugeSet) release() {
	sharedGauges.mu.Lock()
	defer sharedGauges.mu.Unlock()
	for key, g := range s.used {
		g.users--
		if g.users == 0 {
			delete(sharedGauges.all, key)
			go g.http.CloseIdleConnections() // closing may block
		}
	}
}

func newNodeGauge(c *Client, target nodeTarget) *nodeGauge {
	u, _ := url.Parse(target.origin) // NewClient or fetchRegions has parsed it before
	dial := c.cfg.Dial
	g := &nodeGauge{url: u, turn: make(chan struct{}, 1)}
	g.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if target.at.IsValid() {
			addr = target.at.String()
		}
		return dial(ctx, network, addr)
	}
	g.http = &http.Transport{DialContext: g.dial, TLSClientConfig: c.dialer.TLSFor(u), IdleConnTimeout: 2 * homing.Interval}
	return g
}

// read probes the node, unless another client has just done so.
func (g *nodeGauge) read(ctx context.Context) probeResult {
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return probeResult{}
	}
	defer func() { <-g.turn }()
	if time.Since(g.probedAt) < homing.Interval*3/4 {
		return g.last
	}
	result := g.probe(ctx)
	if ctx.Err() == nil {
		g.probedAt, g.last = time.Now(), result
	}
	return result
}

// probe asks whether the node is ready. The TCP port has no such route, so there it suffices that the node listens, and the rest
// is left to the trial of a move.
func (g *nodeGauge) probe(ctx context.Context) probeResult {
	ctx, cancel := context.WithTimeout(ctx, homing.Interval)
	defer cancel()
	if g.url.Scheme == "tcp" || g.url.Scheme == "tls" {
		began := time.Now()
		nc, err := g.dial(ctx, "tcp", g.url.Host)
		if err != nil {
			return probeResult{}
		}
		defer nc.Close()
		return probeResult{true, time.Since(began)}
	}
	var answer struct{ Status string }
	rtt, err := timedGet(ctx, &http.Client{Transport: g.http}, g.url, "/readyz", &answer)
	return probeResult{err == nil && answer.Status == "ok", rtt}
}

// timedGet reads JSON from a route of the node at the WebSocket or QUIC address u. rtt excludes the time to connect.
func timedGet(ctx context.Context, client *http.Client, u *url.URL, route string, answer any) (rtt time.Duration, err error) {
	target := url.URL{Scheme: "https", Host: u.Host}
	if u.Scheme == "ws" {
		target.Scheme = "http"
	}
	var start time.Time
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { start = time.Now() }})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String()+pathPrefix(u)+route, nil)
	if err != nil {
		return 0, err
	}
	if err := doJSON(client, req, answer); err != nil {
		return 0, err
	}
	return time.Since(start), nil
}
