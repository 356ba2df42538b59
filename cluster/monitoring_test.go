package cluster_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 28.13: A graceful restart, an upgrade, a drain and `leave` fire no [alarm](docs/operations/alerts.md).
func TestOnlyUnplannedStopsCountAsFailures(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		expect := func(want float64) {
			t.Helper()
			c.WaitUntil("the old leases end", func() bool { return len(c.Leader().Get().Table().Leases()) == len(c.Running()) })
			time.Sleep(time.Second) // the leader counts after its commit
			for _, metric := range []string{"leases_expired_total", "leader_failovers_total"} {
				sum := 0.0
				for _, n := range c.Running() {
					sum += testenv.Metric(n.Get().Collect, metric)
				}
				if sum != want {
					t.Errorf("%s is %v, want %v", metric, sum, want)
				}
			}
		}
		// The last leader has restarted after some of the announcements.
		for range 4 {
			n := c.Leader()
			if err := n.Get().AnnounceStop(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := n.Get().HandOver(t.Context()); err != nil {
				t.Fatal(err)
			}
			n.Crash()
			n.Start().WaitJoined()
		}
		expect(0)
		n := c.Leader()
		n.Crash()
		c.Leader()
		n.Start().WaitJoined()
		expect(1)
	})
}

// Rule dns.1: A node leaves DNS if most clocks contradict its own. One wrong clock, even the leader's, removes no other node,
// and the rule never empties the answer to an A query.
func TestOnlyTheLeaderWithAWrongClockIsMarked(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := clustertest.NewCluster(t)
		c.Configure = func(name string, cfg *cluster.Config) {
			if name == "a" {
				cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			}
		}
		ahead.Store(int64(-10 * time.Minute))
		a := c.Add("a", "r").Start()
		a.WaitJoined()
		c.Add("b", "r").Start().WaitJoined()
		c.WaitUntil("two nodes differ", func() bool { return a.Get().Clock().Differs && c.Node("b").Get().Clock().Differs })
		if a.Get().Clock().Wrong || c.Node("b").Get().Clock().Wrong {
			t.Error("one of two clocks counts as wrong")
		}
		c.Add("c", "r").Start().WaitJoined()
		marked := func(want string) func() bool {
			return func() bool {
				return !slices.ContainsFunc(c.All(), func(n *clustertest.Node) bool {
					return n.Get().Clock().Differs != (n.Name == want) ||
						slices.ContainsFunc(n.Get().Members(), func(m cluster.Member) bool { return m.WrongClock != (m.Node == want) })
				})
			}
		}
		c.WaitUntil("all nodes mark a", marked("a"))
		if got := a.Get().Clock().Offset.Round(time.Second); got != -10*time.Minute || c.Leader() != a {
			t.Errorf("the offset is %v, and %s leads", got, c.Leader().Name)
		}
		if got := strings.Count(c.Log(), "clock is wrong"); got != 1 {
			t.Errorf("%d log lines report a wrong clock", got)
		}
		ahead.Store(0)
		c.WaitUntil("the mark is gone", marked(""))
	})
}
