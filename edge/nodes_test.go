package edge

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// testCluster is a set of linked Routers that apply the same command log to their tables.
type testCluster struct {
	t      *testing.T
	nodes  []*testNode
	cancel []context.CancelFunc
	done   []chan error

	mu      sync.Mutex
	stopped map[int]bool
	down    map[[2]int]bool // pairs of node indexes {from, to} for which dialing fails
	conns   map[[2]int][]net.Conn

	handshake time.Duration // how long a node takes to answer a link's hello
}

var errUnreachable = errors.New("node is unreachable")

// withCluster runs f with n nodes in fake time, and then stops them.
func withCluster(t *testing.T, n int, change func(*Config), f func(c *testCluster, w []*testNode)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, stopped: make(map[int]bool), down: make(map[[2]int]bool), conns: make(map[[2]int][]net.Conn)}
		first := newFakePlacer(t)
		placers := []*fakePlacer{first}
		for len(placers) < n {
			placers = append(placers, first.addNode())
		}
		first.pauseReplication(false)
		for _, p := range placers {
			p.pauseReplication(false)
		}
		for i, p := range placers {
			c.nodes = append(c.nodes, newTestNodeWith(t, change, p, Deps{DialLink: c.dialer(i), Probe: c.prober()}))
		}
		for i := range c.nodes {
			c.run(i)
		}
		synctest.Wait()
		f(c, c.nodes)
		for i := range c.nodes {
			c.stop(i)
		}
	})
}

func (c *testCluster) run(i int) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	c.nodes[i].ctx = ctx
	c.cancel, c.done = append(c.cancel, cancel), append(c.done, done)
	go func() { done <- c.nodes[i].r.Run(ctx) }()
}

func (c *testCluster) stop(i int) {
	c.mu.Lock()
	over := c.stopped[i]
	c.stopped[i] = true
	c.mu.Unlock()
	if over {
		return
	}
	c.cancel[i]()
	if err := <-c.done[i]; err != nil {
		c.t.Error(err)
	}
}

// kill stops a node and ends its lease.
func (c *testCluster) kill(i int) {
	c.stop(i)
	p := c.nodes[(i+1)%len(c.nodes)].placer
	p.apply(&placement.EndLease{Lease: c.nodes[i].placer.node})
	synctest.Wait()
}

func (c *testCluster) indexOf(node wire.LeaseID) int {
	for i, w := range c.nodes {
		if w.placer.node == node {
			return i
		}
	}
	return -1
}

func (c *testCluster) dialer(from int) func(context.Context, wire.LeaseID) (net.Conn, error) {
	return func(_ context.Context, node wire.LeaseID) (net.Conn, error) {
		to := c.indexOf(node)
		c.mu.Lock()
		if to < 0 || c.down[[2]int{from, to}] || c.stopped[to] {
			c.mu.Unlock()
			return nil, errUnreachable
		}
		near, far := net.Pipe()
		c.conns[[2]int{from, to}] = append(c.conns[[2]int{from, to}], near, far)
		handshake := c.handshake
		c.mu.Unlock()
		self := c.nodes[from].placer.node
		go func() {
			time.Sleep(handshake)
			c.nodes[to].r.ServeLink(context.Background(), far, self)
		}()
		return near, nil
	}
}

func (c *testCluster) isStopped(i int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stopped[i]
}

func (c *testCluster) prober() func(context.Context, wire.LeaseID, wire.BackendID, wire.Gen) (bool, error) {
	return func(ctx context.Context, node wire.LeaseID, id wire.BackendID, gen wire.Gen) (bool, error) {
		i := c.indexOf(node)
		if i < 0 || c.isStopped(i) {
			<-ctx.Done()
			return false, ctx.Err()
		}
		alive := c.nodes[i].r.ProbeBackend(ctx, id, gen)
		return alive, ctx.Err() // a call that has timed out gets no answer
	}
}

// cut closes the connections that one node has dialed to another. If down is true, later dials fail too.
func (c *testCluster) cut(from, to int, down bool) {
	c.mu.Lock()
	key := [2]int{from, to}
	conns := c.conns[key]
	c.conns[key], c.down[key] = nil, down
	c.mu.Unlock()
	for _, nc := range conns {
		nc.Close()
	}
}

// awaitTimers advances fake time until short timers, such as the acknowledgement delay, have fired.
func awaitTimers() {
	time.Sleep(time.Second)
	synctest.Wait()
}
