package gossip_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

var (
	keyA = bytes.Repeat([]byte{0xa}, gossip.KeySize)
	keyB = bytes.Repeat([]byte{0xb}, gossip.KeySize)

	ourIncarnation   = [16]byte{1, 2, 3}
	otherIncarnation = [16]byte{4, 5, 6}
)

// testNet starts nodes on one simulated network.
type testNet struct {
	t   *testing.T
	net *memnet.Network
}

func bubble(t *testing.T, test func(t *testing.T, w *testNet)) {
	clustertest.Bubble(t, func(t *testing.T) { test(t, &testNet{t, memnet.New(7)}) })
}

// keys is a key ring that a test can rotate.
type keys struct {
	mu      sync.Mutex
	primary []byte
	all     [][]byte
	changed chan struct{}
}

func newKeys(primary []byte, more ...[]byte) *keys {
	return &keys{primary: primary, all: more, changed: make(chan struct{})}
}

func (k *keys) get() ([]byte, [][]byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.primary, k.all
}

func (k *keys) watch() <-chan struct{} {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.changed
}

func (k *keys) set(primary []byte, more ...[]byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.primary, k.all = primary, more
	close(k.changed)
	k.changed = make(chan struct{})
}

type node struct {
	*gossip.Gossip
	cfg  gossip.Config
	t    *testing.T
	host *memnet.Host
	logs *logBuffer
	stop context.CancelFunc
	done chan error
}

func (w *testNet) host(name, ip string) *memnet.Host { return w.net.Host(name, ip) }

func (w *testNet) config(name string, host *memnet.Host, seeds ...string) gossip.Config {
	ring, bind := newKeys(keyA), ""
	if host != nil {
		bind = host.Addr(7946)
	}
	return gossip.Config{
		Name: name, Cluster: "north", Keys: ring.get, KeysChanged: ring.watch,
		Meta:    gossip.Meta{Incarnation: ourIncarnation, Lease: wire.LeaseID(len(name)), Version: "v1"},
		Network: host, Bind: bind, Seeds: func() []string { return seeds },
		Loads: func() ([]gossip.Load, string) { return nil, "" }, OnLoad: func([]gossip.Load) {},
	}
}

// start runs a node until the test ends.
func (w *testNet) start(cfg gossip.Config) *node {
	w.t.Helper()
	n := &node{t: w.t, logs: &logBuffer{}, done: make(chan error, 1)}
	n.host, _ = cfg.Network.(*memnet.Host)
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.NewTextHandler(n.logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	g, err := gossip.New(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	n.Gossip, n.cfg = g, cfg
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = cancel
	go func() { n.done <- g.Run(ctx) }()
	w.t.Cleanup(n.stopAndWait)
	return n
}

// stopAndWait stops the node and waits for Run to return. It is idempotent.
func (n *node) stopAndWait() {
	n.stop()
	if err := <-n.done; err != nil {
		n.t.Errorf("Run of %s: %v", n.cfg.Name, err)
	}
	n.done <- nil
}

// kill simulates a power failure.
func (n *node) kill() {
	n.host.Kill()
	n.stopAndWait()
}

// waitFor polls the node's member list until the predicate holds, and returns the time taken.
func (n *node) waitFor(limit time.Duration, what string, is func(map[string]gossip.Member) bool) time.Duration {
	n.t.Helper()
	start := time.Now()
	for !is(n.byName()) {
		if time.Since(start) > limit {
			n.t.Fatalf("%s timed out waiting for %s; members: %+v; log: %s", n.cfg.Name, what, n.Members(), n.logs)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(start)
}

func (n *node) byName() map[string]gossip.Member {
	members := map[string]gossip.Member{}
	for _, m := range n.Members() {
		members[m.Name] = m
	}
	return members
}

// hasLiveMembers returns a predicate that reports whether exactly the named nodes are live.
func hasLiveMembers(names ...string) func(map[string]gossip.Member) bool {
	return func(members map[string]gossip.Member) bool {
		live := 0
		for _, m := range members {
			if m.State == gossip.Live {
				live++
			}
		}
		for _, name := range names {
			m, ok := members[name]
			if !ok || m.State != gossip.Live {
				return false
			}
		}
		return live == len(names)
	}
}

func hasState(name string, s gossip.State) func(map[string]gossip.Member) bool {
	return func(members map[string]gossip.Member) bool {
		m, ok := members[name]
		return ok && m.State == s
	}
}

type logBuffer struct{ testenv.Buffer }

// warnings returns the logged warnings that contain text.
func (j *logBuffer) warnings(text string) []string {
	var found []string
	for line := range strings.Lines(j.String()) {
		if strings.Contains(line, "level=WARN") && strings.Contains(line, text) {
			found = append(found, line)
		}
	}
	return found
}

var discard = slog.New(slog.DiscardHandler)
