package sdk

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/nodelist"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// clientNode is an in-memory node that answers after its round trip. Its backend is always there.
type clientNode struct {
	addr        netip.AddrPort
	rtt, jitter time.Duration
	isReady     func() bool  // nil for always
	silent      bool         // it answers no dial
	immovable   bool         // its backend cannot resume
	greeting    []wire.Frame // follows Connected
	sendsAway   bool         // its first client gets GoAway
	announces   []netip.AddrPort

	probes, joins atomic.Int32
}

func newClientNode(number byte, rtt time.Duration) *clientNode {
	return &clientNode{addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, number}), 80), rtt: rtt}
}

func (n *clientNode) url() string { return "ws://" + n.addr.String() }
func (n *clientNode) travel()     { time.Sleep(n.rtt + rand.N(n.jitter+1)) }

type distantConn struct {
	net.Conn
	r      *bufio.Reader
	remote netip.AddrPort
}

func (c distantConn) Read(b []byte) (int, error) { return c.r.Read(b) }
func (c distantConn) RemoteAddr() net.Addr       { return net.TCPAddrFromAddrPort(c.remote) }

func (n *clientNode) dial(ctx context.Context) (net.Conn, error) {
	if n.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	n.travel()
	client, server := net.Pipe()
	go n.serve(distantConn{server, bufio.NewReader(server), n.addr})
	return distantConn{client, bufio.NewReader(client), n.addr}, nil
}

func (n *clientNode) serve(nc distantConn) {
	defer nc.Close()
	for {
		if start, _ := nc.r.Peek(len("GET /readyz")); string(start) != "GET /readyz" {
			n.serveSession(nc)
			return
		}
		_, _ = http.ReadRequest(nc.r)
		n.probes.Add(1)
		n.travel()
		status := "200 OK"
		if n.isReady != nil && !n.isReady() {
			status = "503 Service Unavailable"
		}
		_, _ = fmt.Fprintf(nc, "HTTP/1.1 %s\r\nContent-Length: 15\r\n\r\n{\"status\":\"ok\"}", status)
	}
}

func (n *clientNode) serveSession(nc net.Conn) {
	peer := &nodeClient{nc: nc, web: true}
	if peer.readHandshake() != nil {
		return
	}
	isFirst := n.joins.Add(1) == 1
	hello := wire.OurHello()
	hello.Features |= wire.FeatureNodes
	hello, _ = hello.Negotiate(hello)
	body := wire.ConnectedBody{Room: 5, Next: peer.body.Next, Down: peer.body.Seen + 1}
	peer.write(wire.AppendFrame(wire.AppendHello(nil, hello), &wire.Frame{Type: wire.Connected, Payload: body.Append(nil)}))
	early := slices.Clone(n.greeting)
	if n.sendsAway && isFirst {
		early = append(early, goAwayFrame)
	}
	for f := new(wire.Frame); peer.in.readFrame(f) == nil; early = nil {
		reply := wire.Frame{Type: wire.HeartbeatAck, Seq: f.Seq, Size: f.Size}
		if n.immovable {
			reply.Size = 0
		}
		if f.Type == wire.Nodes {
			reply = wire.Frame{Type: wire.Nodes, Payload: nodelist.Append(nil, n.announces...)}
		}
		n.travel()
		peer.send(append(early, reply)...)
	}
}

// watchClient runs a client at the first of the nodes for a time, and returns its callbacks and the time of its last connection.
// Without cfg.Addrs, it lists all nodes.
func watchClient(t *testing.T, cfg ClientConfig, duration time.Duration, nodes ...*clientNode) (events []string, last time.Duration) {
	if cfg.Addrs == nil {
		for _, n := range nodes {
			cfg.Addrs = append(cfg.Addrs, n.url())
		}
	}
	cfg.App, cfg.Room, cfg.Token, cfg.InOrder, cfg.Log = testApp, "5", "t", true, slog.New(slog.DiscardHandler)
	cfg.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) {
		for _, n := range nodes {
			if n.addr.String() == addr {
				return n.dial(ctx)
			}
		}
		return nil, errors.New("no such node")
	}
	began := time.Now()
	cfg.OnConnected = func(c Connected) { events, last = append(events, c.Addr), time.Since(began) }
	cfg.OnMessage = func(data []byte) { events = append(events, string(data)) }
	cfg.OnGap = func(Gap) { events = append(events, "gap") }
	cfg.OnDisconnected = func(error) { events = append(events, "disconnected") }
	c, err := NewClient(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), duration)
	defer cancel()
	if err := c.Run(ctx); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute) // for the nodes' last answers
	return events, last
}

func wantEvents(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("the client had %q, want %q", got, want)
	}
}

// Proves rule 45.6.
func TestClientsReturnToTheNearestNodeOnceItHasBeenReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seconds := map[time.Duration]bool{}
		for range 20 {
			far, middle, near := newClientNode(1, 280*time.Millisecond), newClientNode(2, 200*time.Millisecond), newClientNode(3, 15*time.Millisecond)
			began := time.Now()
			near.isReady = func() bool { return time.Since(began) > 5*time.Second }
			near.greeting = []wire.Frame{dataFrame(1, "sent during the trial")}
			events, at := watchClient(t, ClientConfig{}, time.Minute, far, middle, near)
			wantEvents(t, events, far.url(), near.url(), "sent during the trial")
			if at < 17*time.Second || at > 45*time.Second {
				t.Errorf("moved after %v", at)
			}
			seconds[at/time.Second] = true
		}
		if len(seconds) < 4 {
			t.Errorf("20 clients moved in %d different seconds", len(seconds))
		}
	})
}

func TestClientReturnsToItsFormerNodeThatWasSlowAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newClientNode(1, 15*time.Millisecond), newClientNode(2, 200*time.Millisecond)
		began := time.Now()
		near.sendsAway = true
		near.isReady = func() bool {
			if time.Since(began) < 20*time.Second {
				time.Sleep(400 * time.Millisecond)
			}
			return true
		}
		events, _ := watchClient(t, ClientConfig{}, time.Minute, near, far)
		wantEvents(t, events, near.url(), "disconnected", far.url(), near.url())
	})
}

// Proves rule 45.6.
func TestClientReturnsToALearnedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		far, near := newClientNode(1, 200*time.Millisecond), newClientNode(2, 15*time.Millisecond)
		far.announces = []netip.AddrPort{near.addr, far.addr}
		events, _ := watchClient(t, ClientConfig{Addrs: []string{far.url()}}, time.Minute, far, near)
		wantEvents(t, events, far.url(), near.url())
	})
}

// A source that logs in at each call would turn the player into another user.
func TestClientReturnsWithTheTokenThatItHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		far, near := newClientNode(1, 200*time.Millisecond), newClientNode(2, 15*time.Millisecond)
		logins := 0
		login := func(context.Context, bool) (string, error) {
			logins++
			return fmt.Sprint("guest", logins), nil
		}
		events, _ := watchClient(t, ClientConfig{TokenSource: login}, time.Minute, far, near)
		wantEvents(t, events, far.url(), near.url())
		if logins != 1 {
			t.Errorf("the client has asked for %d tokens, want 1", logins)
		}
	})
}

func TestClientStaysAtItsNode(t *testing.T) {
	const many = 1000
	for name, c := range map[string]struct {
		change              func(cfg *ClientConfig, own, other *clientNode)
		maxProbes, maxJoins int32
	}{
		"with StayAtNode":     {func(cfg *ClientConfig, _, _ *clientNode) { cfg.StayAtNode = true }, 0, 0},
		"that is near":        {func(_ *ClientConfig, own, other *clientNode) { own.rtt, other.rtt = 15*time.Millisecond, 0 }, 0, 0},
		"behind one address":  {func(cfg *ClientConfig, own, _ *clientNode) { cfg.Addrs = []string{own.url()} }, 0, 0},
		"if it cannot resume": {func(_ *ClientConfig, own, _ *clientNode) { own.immovable = true }, 0, 0},
		"in a region with two nodes and jitter": {func(_ *ClientConfig, own, other *clientNode) {
			own.rtt, own.jitter, other.rtt, other.jitter = 60*time.Millisecond, 12*time.Millisecond, 60*time.Millisecond, 12*time.Millisecond
		}, 3, 0},
		"if the near one only listens": {func(_ *ClientConfig, _, other *clientNode) { other.isReady = func() bool { return false } }, 80, 0},
		"if the near one flaps": {func(_ *ClientConfig, _, other *clientNode) {
			other.isReady = func() bool { return time.Now().Unix()%14 < 10 }
		}, many, 0},
		"if the near one has a gap": {func(_ *ClientConfig, _, other *clientNode) {
			other.greeting = []wire.Frame{{Type: wire.Gap, Index: 1, Seq: 2}}
		}, many, 7},
		"if the near one does not reach the backend": {func(_ *ClientConfig, _, other *clientNode) { other.immovable = true }, many, 7},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var cfg ClientConfig
				own, other := newClientNode(1, 200*time.Millisecond), newClientNode(2, 15*time.Millisecond)
				c.change(&cfg, own, other)
				events, _ := watchClient(t, cfg, time.Hour, own, other)
				wantEvents(t, events, own.url())
				if probes, joins := own.probes.Load()+other.probes.Load(), other.joins.Load(); probes > c.maxProbes || joins > c.maxJoins {
					t.Errorf("%d probes and %d trials in an hour, want at most %d and %d", probes, joins, c.maxProbes, c.maxJoins)
				}
			})
		})
	}
}

// Rule distance.8: A silent first node delays a client only briefly.
func TestSilentFirstNodeDelaysAClientBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := newClientNode(1, 0), newClientNode(2, 0)
		first.silent = true
		events, at := watchClient(t, ClientConfig{}, time.Minute, first, second)
		wantEvents(t, events, second.url())
		if at != dial.StaggerDelay {
			t.Errorf("connected after %v, want %v", at, dial.StaggerDelay)
		}
	})
}

func TestClientsOfAProcessShareTheirProbes(t *testing.T) {
	var probes atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		probes.Add(1)
		_, _ = io.WriteString(w, `{"status":"ok"}`)
	}))
	defer node.Close()
	addr := strings.Replace(node.URL, "http", "ws", 1)
	var clients sync.WaitGroup
	for range 20 {
		c := autoClient(t, addr)
		gauges := gaugeSet{cfg: &c.cfg, dialer: &c.dialer}
		defer gauges.release()
		clients.Go(func() { gauges.read(t.Context(), []nodeTarget{{origin: addr}}) })
	}
	clients.Wait()
	if n := probes.Load(); n == 0 || n > 5 {
		t.Errorf("20 clients sent %d probes", n)
	}
}

// Proves rule 45.6.
func TestAutoJoinsAtTheNearestRegionFirst(t *testing.T) {
	t.Parallel()
	var near string
	list := func() string {
		host, port, _ := strings.Cut(near, ":")
		return fmt.Sprintf(`[{"host":%q,"port":%s}]`, host, port)
	}
	near = startRegion(t, 0, list)
	c := autoClient(t, "ws://"+startRegion(t, 400*time.Millisecond, list))
	dialed := make(chan string, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.dialer.TCP = func(_ context.Context, _, addr string) (net.Conn, error) {
		if ctx.Err() == nil {
			dialed <- addr
		}
		cancel()
		return nil, context.Canceled
	}
	if err := c.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if got := <-dialed; got != near {
		t.Errorf("the first connection went to %s, want %s", got, near)
	}
}
