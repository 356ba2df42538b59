package clustertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Every node listens on these ports.
const (
	NodePort   = 7947
	GossipPort = 7946
)

// LogVariable is an environment variable with the path of a file for all node logs. Use it to keep the logs of a test
// that panics.
const LogVariable = "TRUNKLINE_TEST_LOG"

// Cluster runs nodes in one process, each on its own host. It compares the tables of the running nodes when the test
// ends.
type Cluster struct {
	// Net connects the nodes. Each host has the name of its node.
	Net *Network
	// Seed is the seed of Net and Rand.
	Seed uint64
	Rand *rand.Rand
	// Keys holds the secrets that all nodes share.
	Keys *trust.Keys
	// OwnKeys gives each node its own copy of the key file.
	OwnKeys bool
	// Change, if set, adjusts a node's configuration before each start.
	Change func(node string, c *cluster.Config)

	t     testing.TB
	log   *logBuffer
	nodes map[string]*Node
	names []string
}

// Node is a member of a Cluster. It stays valid across restarts.
type Node struct {
	Name, Region, Dir string
	Host              *Host
	Disk              *Disk
	// Join lists the addresses to join at the next start.
	Join []string

	c     *Cluster
	keys  *trust.Keys
	moves int

	mu   sync.Mutex
	proc *nodeProcess
}

// nodeProcess is one simulated process. It replaces its cluster.Node whenever the node lease expires.
type nodeProcess struct {
	cancel context.CancelFunc
	ended  chan struct{}

	mu  sync.Mutex
	now *cluster.Node
	err error // the reason for the exit
}

// NewCluster returns a cluster without nodes.
func NewCluster(t testing.TB) *Cluster {
	t.Helper()
	seed := testenv.Seed(t)
	c := &Cluster{
		Net: New(seed), Seed: seed, Rand: rand.New(rand.NewPCG(seed, 1)), Keys: trust.NewKeys("test"),
		t: t, log: &logBuffer{}, nodes: map[string]*Node{},
	}
	if path := os.Getenv(LogVariable); path != "" {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		c.log.file = f
	}
	t.TempDir() // registers the removal of directories first, so that it runs after the nodes have stopped
	t.Cleanup(c.end)
	return c
}

// Form starts nodes n1, n2, ... in region eu and waits until all have joined n1.
func Form(t testing.TB, nodes int) *Cluster {
	t.Helper()
	c := NewCluster(t)
	for i := range nodes {
		c.Add(fmt.Sprintf("n%d", i+1), "eu").Start()
		c.nodes["n1"].Joined()
	}
	for _, n := range c.All() {
		n.Joined()
	}
	return c
}

// Add adds a node without starting it. The first node forms the cluster, and later ones join it.
func (c *Cluster) Add(name, region string) *Node {
	n := &Node{
		Name: name, Region: region, Dir: c.t.TempDir(), Disk: &Disk{}, c: c,
		Host: c.Net.Host(name, fmt.Sprintf("10.0.%d.%d", len(c.names)/250, len(c.names)%250+1)),
	}
	if len(c.names) > 0 {
		n.Join = []string{c.nodes[c.names[0]].Host.Addr(NodePort)}
	}
	c.nodes[name] = n
	c.names = append(c.names, name)
	return n
}

// Node returns a node by its name.
func (c *Cluster) Node(name string) *Node { return c.nodes[name] }

// All returns the nodes in the order in which they were added.
func (c *Cluster) All() []*Node {
	out := make([]*Node, len(c.names))
	for i, name := range c.names {
		out[i] = c.nodes[name]
	}
	return out
}

// Running returns the running nodes.
func (c *Cluster) Running() []*Node {
	return slices.DeleteFunc(c.All(), func(n *Node) bool { return n.current() == nil })
}

// Leader waits until the running nodes agree on a running leader, and returns it.
func (c *Cluster) Leader() *Node {
	c.t.Helper()
	var leader *Node
	c.Until("there is a leader", func() bool {
		leader = nil
		for _, n := range c.Running() {
			name, ok := n.Get().Leader()
			l := c.nodes[name]
			if !ok || l == nil || l.current() == nil || leader != nil && leader != l {
				return false
			}
			leader = l
		}
		return leader != nil
	})
	return leader
}

// Follower returns a running node other than the leader.
func (c *Cluster) Follower() *Node {
	c.t.Helper()
	leader := c.Leader()
	for _, n := range c.Running() {
		if n != leader {
			return n
		}
	}
	c.t.Fatal("there is no other node")
	return nil
}

// Voters waits until every running node sees the given number of voters. Followers learn of a change later than the
// leader.
func (c *Cluster) Voters(want int) {
	c.t.Helper()
	c.Until(fmt.Sprintf("there are %d voters", want), func() bool {
		c.Leader()
		for _, n := range c.Running() {
			voters := 0
			for _, p := range n.Get().Peers() {
				if p.Voter {
					voters++
				}
			}
			if voters != want {
				return false
			}
		}
		return true
	})
}

const waitTimeout = 2 * time.Minute

// Until polls a condition and fails the test on timeout.
func (c *Cluster) Until(what string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(waitTimeout); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("timed out after %v waiting until %s", waitTimeout, what)
		}
	}
}

// Partition splits the network into groups of hosts.
func (c *Cluster) Partition(groups ...[]string) { c.Net.Partition(groups...) }

// Heal removes all network cuts.
func (c *Cluster) Heal() { c.Net.Heal() }

// Start starts the node. Like the real program, it restarts automatically if its lease expires.
func (n *Node) Start() *Node {
	n.c.t.Helper()
	n.Host.Start()
	first, err := n.open()
	if err != nil {
		n.c.t.Fatalf("start %s: %v", n.Name, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &nodeProcess{cancel: cancel, ended: make(chan struct{}), now: first}
	n.mu.Lock()
	n.proc = l
	n.mu.Unlock()
	go n.run(ctx, l, first)
	return n
}

// Open opens the node without running it. The caller must close it.
func (n *Node) Open() (*cluster.Node, error) { return n.open() }

// Keys returns the node's secrets.
func (n *Node) Keys() *trust.Keys {
	if !n.c.OwnKeys {
		return n.c.Keys
	}
	if n.keys == nil {
		n.keys = n.ownKeys()
	}
	return n.keys
}

// ownKeys copies the cluster's primary secret into a new key file.
func (n *Node) ownKeys() *trust.Keys {
	path := filepath.Join(n.c.t.TempDir(), "cluster.key")
	text := fmt.Sprintf("trunkline-key 1 %s\n%s primary\n", n.c.Keys.Name(), n.c.Keys.Primary().Reveal())
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		n.c.t.Fatal(err)
	}
	keys, err := trust.LoadKeys(path)
	if err != nil {
		n.c.t.Fatal(err)
	}
	return keys
}

// Move gives a stopped node another address.
func (n *Node) Move(addr string) {
	n.moves++
	n.Host = n.c.Net.Host(fmt.Sprintf("%s-%d", n.Name, n.moves), addr)
}

// Has reports whether a file in the node's Raft directory matches the pattern.
func (n *Node) Has(pattern string) bool {
	files, err := filepath.Glob(filepath.Join(n.Dir, "raft", pattern))
	return err == nil && len(files) > 0
}

// FlipBit corrupts the newest matching file in a stopped node's Raft directory, at the given offset.
func (n *Node) FlipBit(pattern string, at int64) {
	n.c.t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Dir, "raft", pattern))
	if err != nil || len(files) == 0 {
		n.c.t.Fatalf("no file %s of %s: %v", pattern, n.Name, err)
	}
	f, err := os.OpenFile(newest(files), os.O_RDWR, 0)
	if err != nil {
		n.c.t.Fatal(err)
	}
	defer f.Close()
	var b [1]byte
	_, err = f.ReadAt(b[:], at)
	if err == nil {
		b[0] ^= 4
		_, err = f.WriteAt(b[:], at)
	}
	if err != nil {
		n.c.t.Fatal(err)
	}
}

func newest(files []string) string {
	return slices.MaxFunc(files, func(a, b string) int { return modified(a).Compare(modified(b)) })
}

func modified(path string) time.Time {
	st, err := os.Lstat(path)
	if err != nil {
		return time.Time{}
	}
	return st.ModTime()
}

func (n *Node) open() (*cluster.Node, error) {
	cfg := cluster.Default()
	cfg.DataDir, cfg.NodeID, cfg.Region, cfg.Keys, cfg.Join = n.Dir, n.Name, n.Region, n.Keys(), n.Join
	cfg.Network, cfg.NodeAddr, cfg.GossipAddr = n.Host, n.Host.Addr(NodePort), n.Host.Addr(GossipPort)
	cfg.OpenFile, cfg.Version = n.Disk.open, "test"
	cfg.Log = slog.New(slog.NewTextHandler(n.c.log, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", n.Name)
	if n.c.Change != nil {
		n.c.Change(n.Name, &cfg)
	}
	return cluster.Open(cfg)
}

func (n *Node) run(ctx context.Context, l *nodeProcess, node *cluster.Node) {
	defer close(l.ended)
	for {
		err := node.Run(ctx)
		if errors.Is(err, cluster.ErrLeaseOver) && ctx.Err() == nil {
			if node, err = n.open(); err == nil {
				l.mu.Lock()
				l.now = node
				l.mu.Unlock()
				continue
			}
		}
		l.mu.Lock()
		l.err = err
		l.mu.Unlock()
		return
	}
}

func (n *Node) current() *nodeProcess {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.proc == nil {
		return nil
	}
	select {
	case <-n.proc.ended:
		return nil
	default:
		return n.proc
	}
}

// Get returns the current cluster.Node, which changes when its lease expires. It fails the test if the node is stopped.
func (n *Node) Get() *cluster.Node {
	n.c.t.Helper()
	node := n.Now()
	if node == nil {
		n.c.t.Fatalf("node %s is not running: %v", n.Name, n.Err())
	}
	return node
}

// Now is like Get, but returns nil if the node is stopped. Any goroutine may call it.
func (n *Node) Now() *cluster.Node {
	l := n.current()
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.now
}

// Err returns the error with which the node exited, or nil.
func (n *Node) Err() error {
	n.mu.Lock()
	l := n.proc
	n.mu.Unlock()
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Ended waits until the node exits, and returns its error.
func (n *Node) Ended() error {
	n.c.t.Helper()
	n.c.Until("node "+n.Name+" has ended", func() bool { return n.current() == nil })
	return n.Err()
}

// Joined waits until the node is a member, and returns it.
func (n *Node) Joined() *cluster.Node {
	n.c.t.Helper()
	var node *cluster.Node
	n.c.Until("node "+n.Name+" is a member", func() bool {
		node = n.Get()
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		return node.Joined(ctx) == nil
	})
	return node
}

// Kill powers the node's host off without notifying its peers. The data directory remains.
func (n *Node) Kill() {
	n.Host.Kill()
	n.halt()
}

// Crash kills the node's process, which resets its connections.
func (n *Node) Crash() {
	n.Host.Crash()
	n.halt()
}

func (n *Node) halt() {
	n.mu.Lock()
	l := n.proc
	n.proc = nil
	n.mu.Unlock()
	if l != nil {
		l.cancel()
		<-l.ended
	}
}

// Restart crashes the node if it is running, and starts it again.
func (n *Node) Restart() *Node {
	n.c.t.Helper()
	if n.current() != nil {
		n.Crash()
	}
	return n.Start()
}

// Same waits until the running nodes reach the same index, and fails the test if their tables differ.
func (c *Cluster) Same() {
	c.t.Helper()
	var tables map[string]*placement.Snapshot
	c.Until("all nodes have the same table", func() bool {
		tables = map[string]*placement.Snapshot{}
		var index uint64
		for _, n := range c.Running() {
			s := n.Get().Table().Snapshot()
			if len(tables) > 0 && s.Index != index {
				return false
			}
			index = s.Index
			tables[n.Name] = s
		}
		return true
	})
	sums := map[[32]byte]string{}
	for name, s := range tables {
		sums[s.Sum()] += name + " "
	}
	if len(sums) > 1 {
		c.t.Fatalf("the tables differ: %v", sums)
	}
}

// Tables returns the tables of the running nodes.
func (c *Cluster) Tables() map[string]*placement.Table {
	out := map[string]*placement.Table{}
	for _, n := range c.Running() {
		out[n.Name] = n.Get().Table()
	}
	return out
}

func (c *Cluster) end() {
	if !c.t.Failed() {
		c.Net.Heal()
		c.Same()
	}
	var all sync.WaitGroup
	for _, n := range c.nodes {
		all.Go(n.halt)
	}
	all.Wait()
	if c.t.Failed() {
		c.t.Logf("node logs (seed %d):\n%s", c.Seed, c.log.text())
	}
}

// Log returns the combined log of all nodes.
func (c *Cluster) Log() string { return c.log.text() }

// logBuffer stores log output up to a size limit.
type logBuffer struct {
	mu   sync.Mutex
	b    strings.Builder
	file *os.File // may be nil
}

const maxLogSize = 4 << 20

func (r *logBuffer) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.b.Len() < maxLogSize {
		r.b.Write(p)
	}
	if r.file != nil {
		_, _ = r.file.Write(p)
	}
	return len(p), nil
}

func (r *logBuffer) text() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.b.String()
}
