package cluster_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

var app = wire.AppIDOf("secret")

func register(t testing.TB, n *clustertest.Node, backendName string) placement.Attached {
	t.Helper()
	at, err := n.Get().Register(t.Context(), placement.RegisterRequest{App: app, BackendName: backendName, Region: n.Region})
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func create(t testing.TB, n *clustertest.Node) placement.Placed {
	t.Helper()
	p, err := n.Get().Create(t.Context(), placement.CreateRequest{App: app, Region: n.Region})
	if err != nil {
		t.Fatalf("create at %s: %v", n.Name, err)
	}
	if _, ok := n.Get().Table().Lookup(app, p.Room); !ok {
		t.Fatalf("the table of %s does not have the room it has created", n.Name)
	}
	return p
}

// Rule 5.3: A create returns when the receiving node can reach the room. All live nodes can reach it soon afterwards.
//
// Every node creates rooms and sees the rooms of the other nodes.
//
// Proves rules 24.2 and membership.1.
func TestThreeNodesFormAndJoin(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		register(t, c.Node("n2"), "a")
		for _, n := range c.All() {
			create(t, n)
		}
		c.WaitConverged()
		for name, table := range c.Tables() {
			if rows := table.Stats().Rows; rows != 3 {
				t.Errorf("%s has %d rows", name, rows)
			}
			if len(table.Leases()) != 3 {
				t.Errorf("%s has leases %v", name, table.Leases())
			}
		}
		c.WaitVoters(3)
	})
}

// A stuck change of the Raft configuration must not keep overdue leases open.
func TestLeasesEndWhileVotersCannotBeChanged(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		leader, n := c.Leader(), c.Follower()
		defer cluster.LockServers(leader.Get())()
		lease := n.Get().LeaseID()
		n.Kill()
		c.WaitUntil("its lease has ended", func() bool {
			_, open := leader.Get().Table().Lease(lease)
			return !open
		})
	})
}

// A backend gives up after 3 s and registers at another node. The first registration must time out before then, so that it
// cannot be committed later.
func TestAbandonedRegistrationDoesNotReplaceTheNextOne(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Follower()
		for _, other := range c.All() {
			if other != n {
				other.Kill()
			}
		}
		c.WaitUntil("no node leads", func() bool {
			_, led := n.Get().Leader()
			return !led
		})
		began := time.Now()
		_, err := n.Get().Register(t.Context(), placement.RegisterRequest{App: app, BackendName: "a", Native: true, Incarnation: [16]byte{1}})
		if took := time.Since(began); err == nil || took >= 3*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

// An invalid proposal fails at once with the leader's reason. Creates in the same batch succeed.
func TestRejectedProposalFailsAloneAndAtOnce(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		register(t, c.Leader(), "a")
		n := c.Node("n2").Get()
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				err := cluster.ProposeUnknown(t.Context(), n)
				if err == nil || errors.Is(err, placement.ErrUnknown) || !strings.Contains(err.Error(), "200") {
					t.Errorf("a command of a later version: %v", err)
				}
			})
			wg.Go(func() { create(t, c.Node("n2")) })
		}
		wg.Wait()
	})
}

func TestBarrierUpdatesTheLocalTable(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		leader, follower := c.Leader(), c.Follower().Get()
		register(t, leader, "a")
		before := leader.Get().Table().Index()
		if err := follower.Barrier(t.Context()); err != nil || follower.Table().Index() <= before {
			t.Errorf("index %d, %v, want an index above %d", follower.Table().Index(), err, before)
		}
	})
}

// After an outage all nodes call the leader at once. The leader must check their join requests concurrently, instead of
// spending one Raft round trip on each.
func TestConcurrentJoinCallsAreCheckedTogether(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		const calls, roundTrip = 30, 40 * time.Millisecond
		n, leader, began := c.Follower().Get(), c.Leader().Get().NodeAddr(), time.Now()
		c.Net.SetAll(memnet.Path{Delay: roundTrip / 2})
		defer c.Net.SetAll(memnet.Path{})
		var wg sync.WaitGroup
		for range calls {
			wg.Go(func() {
				if err := cluster.Probe(t.Context(), n, leader); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if took := time.Since(began); took >= calls*roundTrip {
			t.Errorf("%d calls took %v", calls, took)
		}
	})
}
