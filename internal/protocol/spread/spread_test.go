package spread

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const delay = 50 * time.Millisecond // one way

// testLog has records without content.
type testLog struct {
	origin   uint64
	mu       sync.Mutex
	seen     Vector
	received int // includes duplicates
}

func (l *testLog) Origin() uint64 { return l.origin }

func (l *testLog) Seen(origin uint64) uint64 {
	v, _ := l.Vector()
	return v[origin]
}

func (l *testLog) Vector() (Vector, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.seen), nil
}

func (l *testLog) Read(seen Vector, all bool) (page Page, err error) {
	var records [][2]uint64
	own, _ := l.Vector()
	for origin, last := range own {
		for seq := seen[origin] + 1; seq <= last && (all || origin == l.origin); seq++ {
			if page.More = len(records) == 10; page.More {
				break
			}
			if records = append(records, [2]uint64{origin, seq}); origin == l.origin {
				page.Last = seq
			}
		}
	}
	if records != nil {
		page.Data, err = json.Marshal(records)
	}
	return page, err
}

func (l *testLog) Write(_ string, data []byte) error {
	var records [][2]uint64
	err := json.Unmarshal(data, &records)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range records {
		if l.received++; r[1] == l.seen[r[0]]+1 {
			l.seen[r[0]]++
		}
	}
	return err
}

type testNode struct {
	*Node
	*Topic
	records *testLog
	cutFrom atomic.Pointer[testNode] // whose calls to or from this node fail
}

func (n *testNode) create(count uint64) *testNode {
	n.records.mu.Lock()
	defer n.records.mu.Unlock()
	n.records.seen[n.records.origin] += count
	return n
}

type cluster struct {
	t      *testing.T
	nodes  []*testNode
	starts uint64
	calls  atomic.Int64
}

func startCluster(t *testing.T, size int) *cluster {
	c := &cluster{t: t}
	for range size {
		c.add("test")
	}
	c.connect()
	return c
}

func (c *cluster) add(topic string) *testNode {
	c.starts++
	n := &testNode{Node: New(fmt.Sprint("n", c.starts), fmt.Sprint(c.starts%5), slog.New(slog.DiscardHandler)), records: &testLog{origin: c.starts, seen: Vector{}}}
	n.Topic = n.Add(topic, n.records)
	go n.Run(c.t.Context())
	c.nodes = append(c.nodes, n)
	return n
}

// connect tells the nodes about each other, and lets them settle for less than the time until the first repair.
func (c *cluster) connect() {
	for _, from := range c.nodes {
		var peers []Peer
		for _, to := range c.nodes {
			if to == from {
				continue
			}
			peers = append(peers, Peer{to.self.Name, to.self.Region, to.records.origin, func(ctx context.Context, request []byte) ([]byte, error) {
				if c.calls.Add(1); to.cutFrom.Load() == from || from.cutFrom.Load() == to {
					return nil, errors.New("unreachable")
				}
				select {
				case <-time.After(delay):
					return to.Serve(from.self.Name, request)
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}})
		}
		from.SetPeers(from.records.origin, peers)
	}
	wait(3 * time.Second)
}

func (c *cluster) kill(n *testNode) {
	c.nodes = slices.DeleteFunc(c.nodes, func(other *testNode) bool { return other == n })
	n.SetPeers(n.records.origin, nil)
	c.connect()
}

func wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// copiesOf returns the other nodes that have all records of n.
func (c *cluster) copiesOf(n *testNode) []*testNode {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(other *testNode) bool {
		return other == n || other.records.Seen(n.records.origin) != n.records.Seen(n.records.origin)
	})
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// Rule nodes.2: A login crosses the network once per node, and an idle node's calls for records do not grow with the cluster.
func TestRecordReachesEachNodeOnceInHalfARoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 12)
		c.calls.Store(0)
		c.nodes[0].create(1).Publish()
		wait(delay)
		expect(t, "copies", len(c.copiesOf(c.nodes[0])), 11)
		expect(t, "calls", c.calls.Load(), 11)
		c.nodes[0].create(25).Publish()
		wait(10 * repairInterval)
		for _, n := range c.nodes[1:] {
			expect(t, "received records", n.records.received, 26)
		}
	})
}

// Proves rule nodes.2.
func TestIdleNodeMakesTheSameCallsInAnyCluster(t *testing.T) {
	for _, size := range []int64{3, 30} {
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, int(size))
			c.calls.Store(0)
			if wait(20 * repairInterval); c.calls.Load() > 30*size {
				t.Errorf("%d nodes made %d calls in 20 rounds", size, c.calls.Load())
			}
		})
	}
}

func TestNewNodeCopiesTheRecordsOfADeadNodeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 6)
		dead := c.nodes[0]
		dead.create(95).Publish()
		wait(time.Second)
		c.kill(dead)
		late := c.add("test")
		c.connect()
		expect(t, "copies", len(c.copiesOf(dead)), 6)
		expect(t, "received records", late.records.received, 95)
	})
}

func TestBackupsSupplyTheRecordsOfANodeThatDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 12)
		dead := c.nodes[0]
		dead.create(1).BackUp()
		wait(time.Second)
		expect(t, "backups", len(c.copiesOf(dead)), backupCount)
		for _, n := range c.copiesOf(dead) {
			expect(t, "a backup shares the region", n.self.Region == dead.self.Region, false)
		}
		c.kill(dead)
		expect(t, "copies", len(c.copiesOf(dead)), 11)
	})
}

// Proves rule 21.4.
func TestRepairPassesACutAndPushesResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		from, to := c.nodes[0], c.nodes[1]
		to.cutFrom.Store(from)
		from.create(1).Publish()
		wait(time.Second)
		expect(t, "unreached peers", len(from.Unreached()), 1)
		wait(40 * repairInterval)
		expect(t, "copies during the cut", len(c.copiesOf(from)), 2)
		from.create(1).Publish()
		to.cutFrom.Store(nil)
		wait(maxRetry + 4*delay)
		expect(t, "copies after the cut", len(c.copiesOf(from)), 2)
		expect(t, "unreached peers", len(from.Unreached()), 0)
	})
}

func TestPushAfterAGapCausesAPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		from, to := c.nodes[0], c.nodes[1]
		from.create(5).Publish()
		wait(time.Second)
		_ = to.records.Write("", nil) // orders the next line after the earlier writes
		clear(to.records.seen)
		from.create(1).Publish()
		wait(time.Second)
		expect(t, "copies", len(c.copiesOf(from)), 1)
	})
}

func TestNodeWithoutTheTopicGetsNoPushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		c.add("other")
		c.connect()
		c.calls.Store(0)
		c.nodes[0].create(1).Publish()
		wait(time.Second)
		expect(t, "calls", c.calls.Load(), 0)
		expect(t, "unreached peers", len(c.nodes[0].Unreached()), 1)
	})
}

func FuzzServe(f *testing.F) {
	f.Add([]byte(`{"topic":"test","verb":"push","start":2,"seen":{"2":0}}` + "\n[[2,1]]"))
	f.Add([]byte(`{"topic":"test","verb":"pull","start":2}`))
	f.Add([]byte("{"))
	f.Fuzz(func(t *testing.T, message []byte) {
		synctest.Test(t, func(t *testing.T) {
			if out, err := startCluster(t, 2).nodes[0].Serve("n2", message); err == nil {
				if _, err := decode(out, &response{}); err != nil {
					t.Error(err)
				}
			}
		})
	})
}

func TestGoldenMessages(t *testing.T) {
	expect(t, "request", string(encode(request{"logins", verbPush, 7, Vector{9: 3}}, []byte("data"))),
		`{"topic":"logins","verb":"push","start":7,"seen":{"9":3}}`+"\ndata")
	expect(t, "response", string(encode(response{true, true, Vector{9: 4}, true}, nil)), `{"unwanted":true,"gap":true,"ahead":{"9":4},"more":true}`+"\n")
}
