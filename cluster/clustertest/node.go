package clustertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Node is a member of a test Cluster: its name, region, data directory, simulated host and disk, and its current process. It stays valid
// across restarts.
type Node struct {
	Name, Region, Dir string
	Host              *memnet.Host
	Disk              *Disk
	// Join lists the addresses to join at the next start.
	Join []string

	c     *Cluster
	keys  *trust.Keys
	moves int
	proc  atomic.Pointer[nodeProcess]
}

// nodeProcess is one simulated process: its current cluster.Node, a function to stop it, and its exit error. It replaces the cluster.Node
// whenever the node lease expires.
type nodeProcess struct {
	cancel context.CancelFunc
	ended  chan struct{}
	node   atomic.Pointer[cluster.Node]
	err    error // set before ended is closed
}

// Start powers on the node's host, opens the node and runs it in a goroutine, or fails the test. As in the real program, the node restarts
// automatically if its lease expires.
func (n *Node) Start() *Node {
	n.c.t.Helper()
	n.Host.Start()
	first, err := n.Open()
	if err != nil {
		n.c.t.Fatalf("start %s: %v", n.Name, err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	l := &nodeProcess{cancel: cancel, ended: make(chan struct{})}
	l.node.Store(first)
	n.proc.Store(l)
	go n.run(ctx, l)
	return n
}

// Keys returns the cluster secrets that all nodes share. With [Cluster.SeparateKeyFiles], it returns the node's own copy of them.
func (n *Node) Keys() *trust.Keys {
	if !n.c.SeparateKeyFiles {
		return n.c.Keys
	}
	if n.keys == nil {
		n.keys = n.copyKeyFile()
	}
	return n.keys
}

// copyKeyFile writes the cluster's name and primary secret to a new temporary key file, and returns the keys loaded from that file.
func (n *Node) copyKeyFile() *trust.Keys {
	path := filepath.Join(n.c.t.TempDir(), "cluster.key")
	text := fmt.Sprintf("trunkline-key 1 %s\n%s primary\n", n.c.Keys.Name(), n.c.Keys.Primary().Reveal())
	testenv.Check(n.c.t, os.WriteFile(path, []byte(text), 0o600))
	keys, err := trust.LoadKeys(path)
	testenv.Check(n.c.t, err)
	return keys
}

// Move puts a stopped node on a new host with the IP address addr.
func (n *Node) Move(addr string) {
	n.moves++
	n.Host = n.c.Net.Host(fmt.Sprintf("%s-%d", n.Name, n.moves), addr)
}

// HasRaftFile reports whether a file in the node's Raft directory matches the pattern.
func (n *Node) HasRaftFile(pattern string) bool {
	files, err := filepath.Glob(filepath.Join(n.Dir, "raft", pattern))
	return err == nil && len(files) > 0
}

// FlipBit flips one bit at the given byte offset in a file of a stopped node's Raft directory. It uses the newest file that
// matches pattern.
func (n *Node) FlipBit(pattern string, at int64) {
	n.c.t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Dir, "raft", pattern))
	if err != nil || len(files) == 0 {
		n.c.t.Fatalf("flip bit: no Raft file of node %s matches %q (glob error: %v)", n.Name, pattern, err)
	}

	f, err := os.OpenFile(newestFile(files), os.O_RDWR, 0)
	testenv.Check(n.c.t, err)
	defer f.Close()

	var b [1]byte
	_, err = f.ReadAt(b[:], at)
	testenv.Check(n.c.t, err)
	b[0] ^= 4
	_, err = f.WriteAt(b[:], at)
	testenv.Check(n.c.t, err)
}

func newestFile(files []string) string {
	return slices.MaxFunc(files, func(a, b string) int { return modTime(a).Compare(modTime(b)) })
}

func modTime(path string) time.Time {
	st, err := os.Lstat(path)
	if err != nil {
		return time.Time{}
	}
	return st.ModTime()
}

// Open opens a cluster.Node on the node's simulated host and disk, with the changes of Cluster.Configure, but does not run it. The caller
// must close the result.
func (n *Node) Open() (*cluster.Node, error) {
	cfg := cluster.Default()
	cfg.DataDir = n.Dir
	cfg.NodeID = n.Name
	cfg.Region = n.Region
	cfg.Keys = n.Keys()
	cfg.Join = n.Join

	cfg.Network = n.Host
	cfg.NodeAddr = n.Host.Addr(NodePort)
	cfg.GossipAddr = n.Host.Addr(GossipPort)

	cfg.OpenFile = n.Disk.Open
	cfg.Version = "test"
	cfg.Log = slog.New(slog.NewTextHandler(n.c.log, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", n.Name)
	if n.c.Configure != nil {
		n.c.Configure(n.Name, &cfg)
	}
	return cluster.Open(cfg)
}

func (n *Node) run(ctx context.Context, l *nodeProcess) {
	defer close(l.ended)
	for node := l.node.Load(); ; l.node.Store(node) {
		l.err = node.Run(ctx)
		if !errors.Is(l.err, cluster.ErrLeaseOver) || ctx.Err() != nil {
			return
		}
		node, l.err = n.Open()
		if l.err != nil {
			return
		}
	}
}

// Get returns the running cluster.Node, which is replaced whenever the node lease expires. Get fails the test if the node is
// stopped.
func (n *Node) Get() *cluster.Node {
	n.c.t.Helper()
	node := n.TryGet()
	if node == nil {
		n.c.t.Fatalf("node %s is not running: %v", n.Name, n.Err())
	}
	return node
}

// TryGet is like Get, but returns nil if the node is stopped. It is safe to call from any goroutine.
func (n *Node) TryGet() *cluster.Node {
	if l := n.proc.Load(); l != nil && !chans.IsClosed(l.ended) {
		return l.node.Load()
	}
	return nil
}

// Err returns the error with which the node exited by itself. It is nil while the node runs, and after Kill or Crash.
func (n *Node) Err() error {
	if l := n.proc.Load(); l != nil && chans.IsClosed(l.ended) {
		return l.err
	}
	return nil
}

// WaitExit waits until the node exits, and returns its error. It fails the test after two minutes.
func (n *Node) WaitExit() error {
	n.c.t.Helper()
	n.c.WaitUntil("node "+n.Name+" has ended", func() bool { return n.TryGet() == nil })
	return n.Err()
}

// WaitJoined waits until the node is a member, and returns the running cluster.Node. It fails the test if the node stops, or after two
// minutes.
func (n *Node) WaitJoined() *cluster.Node {
	n.c.t.Helper()
	var node *cluster.Node
	n.c.WaitUntil("node "+n.Name+" is a member", func() bool {
		node = n.Get()
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		return node.WaitJoined(ctx) == nil
	})
	return node
}

// Kill powers the node's host off without notifying its peers, and waits until the node has stopped. The data directory remains.
func (n *Node) Kill() {
	n.Host.Kill()
	n.stopProcess()
}

// Crash kills the node's process, which resets its connections, and waits until the node has stopped. The data directory remains.
func (n *Node) Crash() {
	n.Host.Crash()
	n.stopProcess()
}

func (n *Node) stopProcess() {
	if l := n.proc.Swap(nil); l != nil {
		l.cancel()
		<-l.ended
	}
}

// Restart crashes the node if it is running, and starts it again.
func (n *Node) Restart() *Node {
	n.c.t.Helper()
	if n.TryGet() != nil {
		n.Crash()
	}
	return n.Start()
}
