package gossip_test

import (
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
)

func TestRealSocketsLeakNoGoroutines(t *testing.T) {
	before := goleak.IgnoreCurrent()
	w := &testNet{t: t}
	got := make(chan []gossip.Load, 1)
	cfg := w.config("a", nil)
	cfg.Network, cfg.Bind = nodeport.OS(), "127.0.0.1:0"
	cfg.OnLoad = func(loads []gossip.Load) {
		select {
		case got <- loads:
		default:
		}
	}
	a := w.start(cfg)
	cfg = w.config("b", nil, a.Addr().String())
	cfg.Network, cfg.Bind = nodeport.OS(), "127.0.0.1:0"
	cfg.Loads = func() ([]gossip.Load, string) { return []gossip.Load{{1, 2, 3}}, "" }
	b := w.start(cfg)
	for _, n := range []*node{a, b} {
		n.waitFor(20*time.Second, "both", hasLiveMembers("a", "b"))
	}
	select {
	case <-got:
	case <-time.After(20 * time.Second):
		t.Error("no loads arrived")
	}
	if err := b.Leave(t.Context()); err != nil {
		t.Error(err)
	}
	a.waitFor(20*time.Second, "that b left", hasState("b", gossip.Left))
	b.stopAndWait()
	a.stopAndWait()
	a.waitFor(20*time.Second, "all goroutines to end", func(map[string]gossip.Member) bool { return goleak.Find(before) == nil })
}
