package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

// Cluster is a group of nodes that a test starts and inspects together.
type Cluster []*Node

// NewCluster configures size nodes without starting them. It creates each node with newNode, such as NewDev or NewServe.
func NewCluster(t testing.TB, size int, newNode func(testing.TB, ...string) *Node, flags ...string) Cluster {
	t.Helper()
	var c Cluster
	for range size {
		c.Add(newNode(t, flags...))
	}
	return c
}

// Add appends n to the cluster and gives it a copy of the cluster's key file. Nodes are named n1, n2 and so on. Each node
// after the first joins the cluster through n1.
func (c *Cluster) Add(n *Node) {
	n.t.Helper()
	n.Name = fmt.Sprint("n", len(*c)+1)
	n.KeyFile = filepath.Join(n.t.TempDir(), "cluster.key")
	n.Args = append(n.Args, "--node-id", n.Name, "--key-file", n.KeyFile)
	if len(*c) == 0 {
		n.GenerateKey()
	} else {
		n.Join = (*c)[0]
		n.SetKey(n.Join.Key())
	}
	*c = append(*c, n)
}

// GenerateKey writes a new secret to the node's key file.
func (n *Node) GenerateKey() {
	key, err := n.CLI("keygen", "test")
	Check(n.t, err)
	n.SetKey(key)
}

// Key returns the contents of the node's key file.
func (n *Node) Key() []byte {
	key, err := os.ReadFile(n.KeyFile)
	Check(n.t, err)
	return key
}

// SetKey replaces the node's key file.
func (n *Node) SetKey(key []byte) { Check(n.t, os.WriteFile(n.KeyFile, key, 0o600)) }

// AddFlags adds flags to every node.
func (c Cluster) AddFlags(flags ...string) {
	for _, n := range c {
		n.Args = append(n.Args, flags...)
	}
}

// Start starts the nodes one at a time, and waits until each is ready.
func (c Cluster) Start() Cluster {
	for _, n := range c {
		n.Start()
	}
	return c
}

// StartTogether launches all nodes before waiting for them. Use it if the nodes need each other for a quorum.
func (c Cluster) StartTogether() {
	for _, n := range c {
		n.Launch()
	}
	for _, n := range c {
		n.WaitReady()
	}
}

// Running returns the running nodes that are not listed in except.
func (c Cluster) Running(except ...*Node) Cluster {
	return slices.DeleteFunc(slices.Clone(c), func(n *Node) bool {
		return n.Process == nil || !n.Running() || slices.Contains(except, n)
	})
}

// NodeByName returns the node with the given name, or nil.
func (c Cluster) NodeByName(name string) *Node {
	for _, n := range c {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// TunnelAddrs returns the tunnel addresses of all nodes.
func (c Cluster) TunnelAddrs() (addrs []string) {
	for _, n := range c {
		addrs = append(addrs, n.Tunnel)
	}
	return addrs
}

// URLs returns the HTTP URL of each node's client port.
func (c Cluster) URLs() (urls []string) {
	for _, n := range c {
		urls = append(urls, "http://"+n.Client)
	}
	return urls
}

// All reports whether ok is true for every running node.
func (c Cluster) All(ok func(*Node) bool) bool {
	return !slices.ContainsFunc(c.Running(), func(n *Node) bool { return !ok(n) })
}

// WaitAll waits until ok is true for every running node.
func (c Cluster) WaitAll(what string, ok func(*Node) bool) {
	c[0].t.Helper()
	WaitFor(c[0].t, what, func() bool { return c.All(ok) })
}

// WaitLeader waits until all running nodes report the same running node as their leader, and returns that node.
func (c Cluster) WaitLeader() (leader *Node) {
	c[0].t.Helper()
	running := c.Running()
	WaitFor(c[0].t, "a leader", func() bool {
		leader = running.NodeByName(running[0].Peers().Leader)
		return leader != nil && c.All(func(n *Node) bool { return n.Peers().Leader == leader.Name })
	})
	return leader
}

// AllLive reports whether the running nodes list each other as live.
func (c Cluster) AllLive() bool {
	return c.All(func(n *Node) bool {
		members := n.Members()
		return c.All(func(other *Node) bool { return members[other.Name].Status == "live" })
	})
}

// WaitHealthy waits until every node is a live voter. The cluster's size must be odd, because an even-sized cluster keeps
// one non-voter.
func (c Cluster) WaitHealthy() {
	c[0].t.Helper()
	WaitFor(c[0].t, "all nodes to be live", c.AllLive)
	c.WaitAll("all nodes to be voters", func(n *Node) bool {
		return len(slices.DeleteFunc(n.Peers().Peers, func(p admin.Peer) bool { return !p.Voter })) == len(c)
	})
}
