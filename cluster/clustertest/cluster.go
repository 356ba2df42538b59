package clustertest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// NodePort and GossipPort are the ports on which every simulated node listens.
const (
	NodePort   = 7947
	GossipPort = 7946
)

// LogVariable is the environment variable that names an optional log file. All nodes append to the file, so their logs
// survive a panic in the test.
const LogVariable = "TRUNKLINE_TEST_LOG"

// Cluster runs nodes in one process, each on its own simulated host. At cleanup, it heals the network and fails the test if the running
// nodes' tables do not become equal. It then stops the nodes, and prints their logs if the test has failed.
type Cluster struct {
	// Net connects the nodes. Each host has the name of its node.
	Net *memnet.Network
	// Seed initializes the random number generators of Net and Rand.
	Seed uint64
	Rand *rand.Rand
	// Keys holds the secrets that all nodes share.
	Keys *trust.Keys
	// SeparateKeyFiles, if true, gives each node its own copy of the key file. Otherwise all nodes use the one object in Keys.
	SeparateKeyFiles bool
	// Configure, if set, adjusts a node's configuration before each start.
	Configure func(node string, c *cluster.Config)

	t     testing.TB
	log   *logBuffer
	nodes map[string]*Node
	all   []*Node
}

// NewCluster returns a cluster without nodes, with a seeded simulated network and new cluster secrets, and registers its cleanup with the
// test. It opens the log file that LogVariable names, if any.
func NewCluster(t testing.TB) *Cluster {
	t.Helper()
	seed := testenv.Seed(t)
	c := &Cluster{
		Net: memnet.New(seed), Seed: seed, Rand: rand.New(rand.NewPCG(seed, 1)), Keys: trust.NewKeys("test"),
		t: t, log: &logBuffer{}, nodes: map[string]*Node{},
	}
	if path := os.Getenv(LogVariable); path != "" {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		testenv.Check(t, err)
		t.Cleanup(func() { f.Close() })
		c.log.file = f
	}

	t.TempDir() // the first call registers TempDir's cleanup, which must run after c.cleanup
	t.Cleanup(c.cleanup)
	return c
}

// Form returns a new cluster, after starting the given number of nodes n1, n2, ... in region eu and waiting until all have joined n1.
func Form(t testing.TB, nodes int) *Cluster {
	t.Helper()
	c := NewCluster(t)
	for i := range nodes {
		c.Add(fmt.Sprintf("n%d", i+1), "eu").Start()
		c.nodes["n1"].WaitJoined()
	}
	for _, n := range c.All() {
		n.WaitJoined()
	}
	return c
}

// Add adds and returns a node with its own host, disk and data directory, without starting it. When started, the first node forms the
// cluster. Later nodes join through the first node.
func (c *Cluster) Add(name, region string) *Node {
	n := &Node{
		Name: name, Region: region, Dir: c.t.TempDir(), Disk: &Disk{}, c: c,
		Host: c.Net.Host(name, fmt.Sprintf("10.0.%d.%d", len(c.all)/250, len(c.all)%250+1)),
	}
	if len(c.all) > 0 {
		n.Join = []string{c.all[0].Host.Addr(NodePort)}
	}
	c.nodes[name] = n
	c.all = append(c.all, n)
	return n
}

// Node returns the named node, or nil if it has not been added.
func (c *Cluster) Node(name string) *Node { return c.nodes[name] }

// All returns the nodes in the order in which they were added.
func (c *Cluster) All() []*Node { return slices.Clone(c.all) }

// Running returns the nodes that have been started and have not stopped.
func (c *Cluster) Running() []*Node {
	return slices.DeleteFunc(c.All(), func(n *Node) bool { return n.TryGet() == nil })
}

// instances returns the running nodes by name. Unlike calling Running and then Get, it does not fail if a node exits meanwhile.
func (c *Cluster) instances() map[string]*cluster.Node {
	running := map[string]*cluster.Node{}
	for _, n := range c.all {
		if node := n.TryGet(); node != nil {
			running[n.Name] = node
		}
	}
	return running
}

// Leader waits until the running nodes agree on a running leader, and returns it. It fails the test after two minutes.
func (c *Cluster) Leader() *Node {
	c.t.Helper()
	var leader *Node
	c.WaitUntil("there is a leader", func() bool {
		leader = nil
		for _, n := range c.instances() {
			name, ok := n.Leader()
			l := c.nodes[name]
			if !ok || l == nil || l.TryGet() == nil || leader != nil && leader != l {
				return false
			}
			leader = l
		}
		return leader != nil
	})
	return leader
}

// Follower waits for a leader, and returns a running node other than the leader. It fails the test if there is none.
func (c *Cluster) Follower() *Node {
	c.t.Helper()
	leader := c.Leader()
	for _, n := range c.Running() {
		if n != leader {
			return n
		}
	}
	c.t.Fatalf("no running follower: leader %s is the only running node", leader.Name)
	return nil
}

// WaitVoters waits until there is a leader and every running node sees the given number of voters, and fails the test after two minutes.
// Checking only the leader would not be enough, because followers learn of a change later.
func (c *Cluster) WaitVoters(want int) {
	c.t.Helper()
	c.WaitUntil(fmt.Sprintf("there are %d voters", want), func() bool {
		c.Leader()
		for _, n := range c.instances() {
			voters := 0
			for _, p := range n.Peers() {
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

// WaitGossip waits until every node lists every member as live. Gossip can lag behind a join by 10 s, if the announcement misses a node.
func (c *Cluster) WaitGossip() {
	c.t.Helper()
	c.WaitUntil("gossip knows all", func() bool {
		for _, n := range c.All() {
			if slices.ContainsFunc(n.Get().Members(), func(m cluster.Member) bool { return m.Status != "live" }) {
				return false
			}
		}
		return true
	})
}

const waitTimeout = 2 * time.Minute

// WaitUntil polls done until it returns true. After two minutes it fails the test, using what to describe the condition.
func (c *Cluster) WaitUntil(what string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(waitTimeout); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("timed out after %v waiting until %s", waitTimeout, what)
		}
	}
}

// Partition splits the network into groups of hosts.
func (c *Cluster) Partition(groups ...[]string) { c.Net.Partition(groups...) }

// Heal restores all network paths that were cut.
func (c *Cluster) Heal() { c.Net.Heal() }

// WaitConverged waits until the running nodes have reached the same index, and fails the test if that takes over two minutes or their
// tables differ at that index. The nodes may reach it at different moments, because a far node may always lag by one of the leader's
// empty entries.
func (c *Cluster) WaitConverged() {
	c.t.Helper()
	var newest uint64
	for _, table := range c.Tables() {
		newest = max(newest, table.Index())
	}

	var tables map[string]*placement.Snapshot
	seen := map[uint64]map[string]*placement.Snapshot{} // by index and node
	c.WaitUntil("all nodes have the same table", func() bool {
		running := c.Tables()
		names := slices.Sorted(maps.Keys(running))
		for _, name := range names {
			s := running[name].Snapshot()
			if seen[s.Index] == nil {
				seen[s.Index] = map[string]*placement.Snapshot{}
			}
			tables = seen[s.Index]
			tables[name] = s
			if s.Index >= newest && !slices.ContainsFunc(names, func(other string) bool { return tables[other] == nil }) {
				return true
			}
		}
		return len(running) == 0
	})

	sums := map[[32]byte]string{}
	for name, s := range tables {
		sums[s.Sum()] += name + " "
	}
	if len(sums) > 1 {
		c.t.Fatalf("the tables differ: %v", sums)
	}
}

// Tables returns the tables of the running nodes, keyed by node name.
func (c *Cluster) Tables() map[string]*placement.Table {
	out := map[string]*placement.Table{}
	for name, n := range c.instances() {
		out[name] = n.Table()
	}
	return out
}

func (c *Cluster) cleanup() {
	if !c.t.Failed() {
		c.Net.Heal()
		c.WaitConverged()
	}

	var all sync.WaitGroup
	for _, n := range c.nodes {
		all.Go(n.stopProcess)
	}
	all.Wait()
	if c.t.Failed() {
		c.t.Logf("node logs (seed %d):\n%s", c.Seed, c.log.text())
	}
}

// Log returns the combined log of all nodes, or about its first 4 MiB if it is longer.
func (c *Cluster) Log() string { return c.log.text() }

// logBuffer keeps about the first maxLogSize bytes of the nodes' log output in memory, and copies the whole output to an optional file.
type logBuffer struct {
	mu   sync.Mutex
	b    strings.Builder
	file *os.File // receives a copy if LogVariable is set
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
