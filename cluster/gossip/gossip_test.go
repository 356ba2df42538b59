package gossip_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

func namesAndAddrs(n int) (names, addrs []string) {
	for i := range n {
		names = append(names, string(rune('a'+i)))
		addrs = append(addrs, fmt.Sprintf("10.0.0.%d:7946", i+1))
	}
	return names, addrs
}

// startNodes starts n nodes and waits until they all know each other.
func (w *testNet) startNodes(n int) ([]*node, []string) {
	w.t.Helper()
	names, addrs := namesAndAddrs(n)
	nodes := make([]*node, n)
	for i, name := range names {
		nodes[i] = w.start(w.config(name, w.host(name, fmt.Sprintf("10.0.0.%d", i+1)), addrs...))
	}
	for _, n := range nodes {
		n.waitFor(20*time.Second, "all others", hasLiveMembers(names...))
	}
	return nodes, names
}

func TestFiveNodesFindEachOtherThroughOne(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		names, addrs := namesAndAddrs(5)
		var nodes []*node
		for i, name := range names {
			cfg := w.config(name, w.host(name, fmt.Sprintf("10.0.0.%d", i+1)), addrs[0])
			cfg.Meta.NodeAddr = fmt.Sprintf("10.0.0.%d:7947", i+1)
			nodes = append(nodes, w.start(cfg))
		}
		for _, n := range nodes {
			// Broadcasts go to random peers and can miss a node. That node catches up at a later full state exchange.
			n.waitFor(2*time.Minute, "all others", hasLiveMembers(names...))
		}
		m := nodes[3].byName()["b"]
		if m.Meta != nodes[1].cfg.Meta || m.Addr.String() != addrs[1] {
			t.Errorf("b is listed as %+v, want %+v", m, nodes[1].cfg.Meta)
		}
		time.Sleep(10 * time.Second) // lets every node probe its peers
		if rtt := nodes[3].byName()["b"].RTT; rtt < 0 || rtt > time.Second {
			t.Errorf("RTT of b is %s", rtt)
		}
		if warnings := nodes[0].logs.warnings(""); len(warnings) > 0 {
			t.Errorf("unexpected warnings: %q", warnings)
		}
	})
}

func TestMetaChangesReachOthers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		nodes, _ := w.startNodes(3)
		m := nodes[1].cfg.Meta
		m.Draining = true
		if err := nodes[1].UpdateMeta(m); err != nil {
			t.Fatal(err)
		}
		nodes[2].waitFor(3*time.Second, "that b drains", func(members map[string]gossip.Member) bool {
			return members["b"].Meta == m
		})
		m.Incarnation = otherIncarnation
		if err := nodes[1].UpdateMeta(m); !errors.Is(err, gossip.ErrIncarnation) {
			t.Errorf("another incarnation: %v", err)
		}
		m.Incarnation, m.Version = ourIncarnation, strings.Repeat("x", 33)
		if err := nodes[1].UpdateMeta(m); err == nil {
			t.Error("accepted a version of 33 bytes")
		}
	})
}

func TestLeftAndDeadNodesAreDistinguished(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		nodes, names := w.startNodes(5)
		start := time.Now()
		if err := nodes[4].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := nodes[4].Leave(t.Context()); err != nil {
			t.Errorf("left twice: %v", err)
		}
		if !hasState("e", gossip.Left)(nodes[4].byName()) {
			t.Errorf("e lists itself as %+v", nodes[4].byName()["e"])
		}
		nodes[4].stopAndWait()
		for _, n := range nodes[:4] {
			// Broadcasts go to random peers and can miss a node. That node lists e as left once its own probes time out.
			n.waitFor(20*time.Second, "that e left", hasState("e", gossip.Left))
		}
		t.Logf("left within %s", time.Since(start))
		start = time.Now()
		nodes[3].kill()
		for _, n := range nodes[:3] {
			n.waitFor(10*time.Second, "that d is dead", hasState("d", gossip.Dead))
			if !hasState("e", gossip.Left)(n.byName()) {
				t.Errorf("%s does not list e as left any more", n.cfg.Name)
			}
		}
		t.Logf("found dead within %s", time.Since(start))
		for _, n := range nodes[:3] {
			if !hasLiveMembers(names[:3]...)(n.byName()) {
				t.Errorf("%s lists %+v", n.cfg.Name, n.Members())
			}
		}
		if err := nodes[4].Leave(t.Context()); !errors.Is(err, gossip.ErrNotRunning) {
			t.Errorf("Leave after Run: %v", err)
		}
		time.Sleep(gossip.GoneRetention + time.Minute)
		if members := nodes[0].Members(); len(members) != 3 {
			t.Errorf("gone members are still listed after %s: %+v", gossip.GoneRetention, members)
		}
	})
}

func TestRestartedNodeRejoins(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		nodes, names := w.startNodes(3)
		_, addrs := namesAndAddrs(3)

		cfg := nodes[2].cfg
		nodes[2].host.Crash()
		nodes[2].stopAndWait()
		cfg.Log, cfg.Meta.Lease = nil, 77
		again := w.start(cfg)
		for _, n := range []*node{nodes[0], nodes[1], again} {
			n.waitFor(15*time.Second, "c with its new lease", func(members map[string]gossip.Member) bool {
				return hasLiveMembers(names...)(members) && members["c"].Meta.Lease == 77
			})
		}

		again.kill()
		cfg = w.config("c", w.host("elsewhere", "10.0.1.3"), addrs[:2]...)
		moved := w.start(cfg)
		for _, n := range []*node{nodes[0], nodes[1], moved} {
			took := n.waitFor(60*time.Second, "c at its new address", func(members map[string]gossip.Member) bool {
				return hasLiveMembers(names...)(members) && members["c"].Addr.String() == "10.0.1.3:7946"
			})
			t.Logf("%s: rejoined after %s", n.cfg.Name, took)
		}

		if err := moved.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		moved.stopAndWait()
		nodes[0].waitFor(5*time.Second, "that c left", hasState("c", gossip.Left))
		back := w.start(w.config("c", w.host("third", "10.0.2.3"), addrs[:2]...))
		back.waitFor(5*time.Second, "all", hasLiveMembers(names...))
		nodes[0].waitFor(5*time.Second, "c at its third address", func(members map[string]gossip.Member) bool {
			return hasLiveMembers(names...)(members) && members["c"].Addr.String() == "10.0.2.3:7946"
		})
	})
}

func TestLongPartitionHeals(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		nodes, names := w.startNodes(5)
		w.net.Partition([]string{"a", "b"}, []string{"c", "d", "e"})
		time.Sleep(90 * time.Second)
		for i, n := range nodes {
			side := names[:2]
			if i >= 2 {
				side = names[2:]
			}
			if !hasLiveMembers(side...)(n.byName()) {
				t.Fatalf("%s is cut off and lists %+v", n.cfg.Name, n.Members())
			}
		}
		w.net.Heal()
		start := time.Now()
		for _, n := range nodes {
			n.waitFor(30*time.Second, "the other half", hasLiveMembers(names...))
		}
		t.Logf("healed within %s", time.Since(start))
	})
}

func TestIsolatedNodeRetriesAndWarns(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		a := w.start(w.config("a", w.host("a", "10.0.0.1"), "10.0.0.3:7946", "10.0.0.2:7946", "nonsense"))
		b, third := w.host("b", "10.0.0.3"), w.host("c", "10.0.0.2")
		third.Kill()
		time.Sleep(5*time.Minute + 6*time.Second) // the extra seconds avoid a race with a join attempt
		if n := len(a.logs.warnings("cannot join any peer")); n < 2 || n > 6 {
			t.Errorf("%d lines in 5 minutes:\n%s", n, a.logs)
		}
		w.start(w.config("b", b))
		a.waitFor(7*time.Second, "b", hasLiveMembers("a", "b"))
	})
}

func TestBothSidesRejectAnotherIncarnation(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		a := w.start(w.config("a", w.host("a", "10.0.0.1"), "10.0.0.2:7946"))
		cfg := w.config("b", w.host("b", "10.0.0.2"), "10.0.0.1:7946")
		cfg.Meta.Incarnation = otherIncarnation
		b := w.start(cfg)
		time.Sleep(10 * time.Minute)
		for _, n := range []*node{a, b} {
			if !hasLiveMembers(n.cfg.Name)(n.byName()) {
				t.Errorf("%s lists %+v", n.cfg.Name, n.Members())
			}
			lines := n.logs.warnings("refused a node of another cluster")
			if len(lines) != 1 || !strings.Contains(lines[0], "--join") || !strings.Contains(lines[0], "empty data directory") {
				t.Errorf("%s logged %d times: %q", n.cfg.Name, len(lines), lines)
			}
			if lines := n.logs.warnings("cannot join any peer"); !strings.Contains(strings.Join(lines, ""), "belongs to another cluster") {
				t.Errorf("%s did not log why it is alone: %q", n.cfg.Name, lines)
			}
		}
	})
}

func TestLoadHintsArrive(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		_, addrs := namesAndAddrs(2)
		var mu sync.Mutex
		got := map[wire.BackendID]gossip.Load{}
		all := make(chan struct{})
		var many []gossip.Load
		for i := range 1000 {
			many = append(many, gossip.Load{wire.BackendID(1<<40 + i), uint32(i % 1001), uint64(i)})
		}
		cfg := w.config("a", w.host("a", "10.0.0.1"), addrs...)
		cfg.OnLoad = func(loads []gossip.Load) {
			mu.Lock()
			defer mu.Unlock()
			for _, l := range loads {
				got[l.Backend] = l
			}
			if len(got) == len(many) && all != nil {
				close(all)
				all = nil
			}
		}
		full := all
		w.start(cfg)
		cfg = w.config("b", w.host("b", "10.0.0.2"), addrs...)
		cfg.Loads = func() ([]gossip.Load, string) { return many, "" }
		w.start(cfg)
		select {
		case <-full:
		case <-time.After(20 * time.Second):
			t.Fatalf("%d of %d loads arrived", len(got), len(many))
		}
		mu.Lock()
		defer mu.Unlock()
		for _, l := range many {
			if got[l.Backend] != l {
				t.Fatalf("%+v arrived as %+v", l, got[l.Backend])
			}
		}
	})
}

func TestRegionsWithDelayAndLossStayTogether(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		w.net.SetAll(memnet.Path{Delay: 110 * time.Millisecond, Jitter: 20 * time.Millisecond, Loss: 0.05})
		names, addrs := namesAndAddrs(5)
		var nodes []*node
		for i, name := range names {
			cfg := w.config(name, w.host(name, fmt.Sprintf("10.0.0.%d", i+1)), addrs...)
			cfg.Profile = gossip.MultiRegion
			nodes = append(nodes, w.start(cfg))
		}
		for _, n := range nodes {
			n.waitFor(30*time.Second, "all others", hasLiveMembers(names...))
		}
		for start := time.Now(); time.Since(start) < 5*time.Minute; time.Sleep(50 * time.Millisecond) {
			if !hasLiveMembers(names...)(nodes[0].byName()) {
				t.Fatalf("a live node was declared dead: %+v", nodes[0].Members())
			}
		}
	})
}

func TestInvalidConfigIsRejected(t *testing.T) {
	w := &testNet{t, memnet.New(7)}
	host := w.host("a", "10.0.0.1")
	for name, invalidate := range map[string]func(*gossip.Config){
		"no name":         func(c *gossip.Config) { c.Name = "" },
		"a long name":     func(c *gossip.Config) { c.Name = strings.Repeat("n", gossip.MaxName+1) },
		"no cluster":      func(c *gossip.Config) { c.Cluster = "" },
		"a long cluster":  func(c *gossip.Config) { c.Cluster = strings.Repeat("n", 256) },
		"a short key":     func(c *gossip.Config) { c.Keys = newKeys(keyA[:16]).get },
		"a short old key": func(c *gossip.Config) { c.Keys = newKeys(keyA, keyB[:31]).get },
		"no address":      func(c *gossip.Config) { c.Bind = "10.0.0.1" },
		"foreign address": func(c *gossip.Config) { c.Bind = "10.9.9.9:7946" },
		"advertised name": func(c *gossip.Config) { c.Advertise = "somewhere:7946" },
		"advertised any":  func(c *gossip.Config) { c.Advertise = "0.0.0.0:7946" },
		"profile":         func(c *gossip.Config) { c.Profile = 2 },
		"long address":    func(c *gossip.Config) { c.Meta.NodeAddr = strings.Repeat("h", 500) + ":1" },
	} {
		cfg := w.config("a", host)
		cfg.Log = discard
		invalidate(&cfg)
		if g, err := gossip.New(cfg); err == nil {
			g.Close()
			t.Errorf("accepted %s", name)
		}
	}
	cfg := w.config("a", host)
	cfg.Log, cfg.Bind, cfg.Advertise = discard, ":0", "192.0.2.1:0"
	g, err := gossip.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := g.AdvertiseAddr().String(), fmt.Sprintf("192.0.2.1:%d", g.Addr().Port()); got != want {
		t.Errorf("advertises %s, not %s", got, want)
	}
	g.Close()
	if err := g.Run(context.Background()); err == nil {
		t.Error("runs after Close")
	}
}

func TestGossipIsEncryptedLabelledAndNotCompressed(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		c := w.start(w.config("a", w.host("a", "10.0.0.1"))).MemberlistConfig()
		if c.EnableCompression || c.Label != "north" || !c.EncryptionEnabled() || !c.GossipVerifyIncoming || !c.GossipVerifyOutgoing {
			t.Errorf("memberlist runs with %+v", c)
		}
		if c.ProbeInterval != 500*time.Millisecond || c.SuspicionMult != 3 || c.DeadNodeReclaimTime != 10*time.Second {
			t.Errorf("timing is %s, %d, %s", c.ProbeInterval, c.SuspicionMult, c.DeadNodeReclaimTime)
		}
	})
}
