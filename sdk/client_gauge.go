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

	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/sdk/internal/nearer"
)

// probeResult says whether a probe has found a node ready, and the round trip to that node. rtt is valid only if the node is ready.
type probeResult struct {
	ready bool
	rtt   time.Duration
}

// gaugeKey decides which clients share a nodeGauge: those that reach the same node with the same TLS settings and dialer.
type gaugeKey struct {
	target nodeTarget
	tls    *tls.Config    // ClientConfig.TLS
	roots  *x509.CertPool // ClientConfig.RootCAs
	dialer *dial.Dialer   // nil unless the client has its own Dial, and therefore shares no gauge
}

// nodeGauge probes whether one node is ready and how far away it is. The clients of a process share it, and so share its probes.
type nodeGauge struct {
	users int // the number of gaugeSets that use the gauge, which stays in sharedGauges while it is positive; guarded by sharedGauges.mu

	// These fields are the node's URL, and the TCP dialer and the HTTP transport with which probes reach it. They never change.
	dial func(ctx context.Context, network, addr string) (net.Conn, error)
	url  *url.URL
	http *http.Transport

	turn     chan struct{} // a lock for the fields below, held while the channel contains a value
	probedAt time.Time     // the end of the last complete probe; zero before the first
	last     probeResult   // the result of that probe
}

var sharedGauges struct {
	mu  sync.Mutex
	all map[gaugeKey]*nodeGauge // nil before the first gauge; guarded by mu
}

// gaugeSet holds the gauges that one client uses during one search for a nearer node. One goroutine owns it.
type gaugeSet struct {
	cfg    *ClientConfig           // for the keys
	dialer *dial.Dialer            // for new gauges
	used   map[gaugeKey]*nodeGauge // each counts this set among its users until release; nil before the first
}

// read returns a recent probe result for each target node. It probes the nodes concurrently.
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
	key := gaugeKey{target: target, tls: s.cfg.TLS, roots: s.cfg.RootCAs}
	if s.cfg.Dial != nil {
		// Functions cannot be compared, so a client with its own Dial gets a key that no other client shares.
		key.dialer = s.dialer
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
		g = newNodeGauge(s.dialer, target)
	}

	g.users++
	sharedGauges.all[key] = g
	s.used[key] = g
	return g
}

// release gives up the set's use of its gauges. It removes those that no other client uses from sharedGauges, and closes their idle
// connections in the background.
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

func newNodeGauge(dialer *dial.Dialer, target nodeTarget) *nodeGauge {
	u, _ := url.Parse(target.origin) // NewClient or fetchRegions has parsed it before
	dialTCP := dialer.TCP
	g := &nodeGauge{url: u, turn: make(chan struct{}, 1)}
	g.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if target.at.IsValid() {
			addr = target.at.String()
		}
		return dialTCP(ctx, network, addr)
	}
	g.http = &http.Transport{DialContext: g.dial, TLSClientConfig: dialer.TLSFor(u), IdleConnTimeout: 2 * nearer.Interval}
	return g
}

// read probes the node, one caller at a time, and stores and returns the result. If the last probe has ended less than three quarters of
// nearer.Interval ago, read returns that result instead. If ctx ends first, the node counts as not ready.
func (g *nodeGauge) read(ctx context.Context) probeResult {
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return probeResult{}
	}
	defer func() { <-g.turn }()

	if time.Since(g.probedAt) < nearer.Interval*3/4 {
		return g.last
	}

	result := g.probe(ctx)
	if ctx.Err() == nil {
		g.probedAt = time.Now()
		g.last = result
	}
	return result
}

// probe checks within nearer.Interval whether the node's /readyz route answers "ok", and measures the round trip. The TCP port has no such
// route, so there a node counts as ready if it accepts a connection. Before the client moves, a trial tests a real connection to the node.
func (g *nodeGauge) probe(ctx context.Context) probeResult {
	ctx, cancel := context.WithTimeout(ctx, nearer.Interval)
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

// timedGet sends an HTTP GET for route to the node at the WebSocket or QUIC address u, and decodes the JSON response into answer. It
// returns how long the request took, without the time to connect.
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
