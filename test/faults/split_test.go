//go:build e2e

package faults

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// waitGossip waits until the nodes list each other as live, and returns the elapsed time.
func (w *scenario) waitGossip(nodes ...*clustertest.Node) time.Duration {
	w.t.Helper()
	began := time.Now()
	w.WaitUntil("gossip converges", func() bool {
		for _, n := range nodes {
			list := n.Get().Members()
			for _, m := range list {
				if m.Status != "live" && m.Lease != 0 {
					return false
				}
			}
			if len(list) < len(nodes) {
				return false
			}
		}
		return true
	})
	return time.Since(began)
}

// Rule 23.4: The cluster recovers from a partition automatically. The side with most voters continues, the other nodes rejoin,
// and gossip converges within 30 s.
//
// The majority keeps serving requests during a partition. Afterwards the isolated node gets a new lease, and gossip
// converges within 30 s.
func TestSplitHealsByItself(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before := w.leases()
		alone := w.All()[w.Rand.IntN(3)]
		rest := w.nodesExcept(alone)
		w.cutOff(alone)
		w.waitForLeader(rest...)
		w.waitAcks(20)
		time.Sleep(testenv.Scale(times.ExpireAfter+3*time.Second, 90*time.Second))
		w.waitAcks(20)
		if _, held := alone.Get().LeaseUntil(); held {
			w.t.Error("an isolated node holds a lease")
		}
		w.checkLeasesKept(before, rest...)
		w.Heal()
		if took := w.waitGossip(w.All()...); took > 30*time.Second {
			w.t.Errorf("gossip converged after %v, want at most 30s", took)
		}
		w.WaitUntil("the node has another lease", func() bool { s := alone.WaitJoined().LeaseID(); return s != before[alone.Name] && s != 0 })
	})
}

// All nodes are isolated from each other for longer than a lease lasts. No node may remain leader, and no data may be lost.
//
// Proves rule 23.4.
func TestEveryNodeAlone(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		w.Partition([]string{"n1"}, []string{"n2"}, []string{"n3"})
		time.Sleep(testenv.Scale(20*time.Second, 90*time.Second))
		for _, n := range w.All() {
			if findLeader(n) != nil {
				w.t.Errorf("%s leads alone", n.Name)
			}
		}
		w.Heal()
		if took := w.waitGossip(w.All()...); took > 30*time.Second {
			w.t.Errorf("gossip converged after %v, want at most 30s", took)
		}
		for _, n := range w.All() {
			n.WaitJoined()
		}
		w.waitAcks(50)
	})
}

// A follower loses its lease if traffic between it and the leader is cut in either direction. The other nodes keep their
// leases.
//
// Proves rule 23.3.
func TestOneWayCuts(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		for _, towards := range []bool{true, false} {
			for !w.cutOneWay(towards) {
				w.t.Log("the leader changed; retrying")
			}
		}
	})
}

// cutOneWay blocks traffic in one direction between a follower and the leader until the follower's lease expires. It returns
// false if the leader changed, because the follower can then renew its lease despite the cut.
func (w *scenario) cutOneWay(towards bool) bool {
	w.t.Helper()
	leader, n := w.Leader(), w.Follower()
	before, began := w.leases(), time.Now()
	if towards {
		w.Net.Cut(n.Host.Name(), leader.Host.Name())
	} else {
		w.Net.Cut(leader.Host.Name(), n.Host.Name())
	}
	time.Sleep(testenv.Scale(0, 20*time.Second))
	led := true
	w.WaitUntil("the lease expires", func() bool {
		led = findLeader(leader) != nil && findLeader(w.nodesExcept(leader)...) == nil
		_, open := leader.Get().Table().Lease(before[n.Name])
		return !open || !led
	})
	took := time.Since(began)
	if led {
		w.t.Logf("cut towards the leader %v: the lease expired after %v", towards, took)
		// If only responses are blocked, renewals still reach the leader until the connection times out.
		if took > testenv.Scale(times.ExpireAfter+8*time.Second, 21*time.Second) {
			w.t.Errorf("the lease expired after %v", took)
		}
		w.waitAcks(20)
		w.checkLeasesKept(before, w.nodesExcept(n)...)
	}
	w.Heal()
	w.WaitUntil("the node has another lease", func() bool {
		s := n.WaitJoined().LeaseID()
		return s != 0 && (s != before[n.Name] || !led)
	})
	return led
}

// Two followers are cut off from each other. Both keep their leases and report the other as unreachable.
func TestPairThatCannotReachEachOther(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before := w.leases()
		pair := w.nodesExcept(w.Leader())
		w.Net.Cut(pair[0].Host.Name(), pair[1].Host.Name())
		w.Net.Cut(pair[1].Host.Name(), pair[0].Host.Name())
		time.Sleep(testenv.Scale(times.ExpireAfter+2*time.Second, 40*time.Second))
		for i, n := range pair {
			for _, st := range n.Get().Status(w.t.Context()) {
				if other := pair[1-i].Name; (st.Error != "") != (st.Node == other) {
					w.t.Errorf("status at %s has for %s the error %q, want an error for %s only", n.Name, st.Node, st.Error, other)
				}
			}
		}
		w.waitAcks(20)
		w.checkLeasesKept(before, w.All()...)
		w.Heal()
		w.waitGossip(w.All()...)
	})
}

// A voter is removed while it is cut off. It later rejoins the cluster with a new server ID, without disrupting the leader.
func TestVoterCutOffRemovedAndHealed(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		leader, n := w.Leader(), w.Follower()
		before, server := w.leases(), n.Get().OwnStatus().Server
		w.cutOff(n)
		time.Sleep(testenv.Scale(time.Second, 30*time.Second))
		if err := leader.Get().ForceRemove(w.t.Context(), n.Name); err != nil {
			w.t.Fatal(err)
		}
		w.waitAcks(50)
		term := leader.Get().OwnStatus().Term
		w.Heal()
		w.WaitUntil("the node has a new server ID", func() bool {
			st := n.WaitJoined().OwnStatus()
			return st.Server != server && st.Lease != before[n.Name] && st.Lease != 0
		})
		w.WaitVoters(3)
		w.checkLeasesKept(before, w.nodesExcept(n)...)
		if now := leader.Get().OwnStatus().Term; now > term+1 { // allows for one unrelated election
			w.t.Errorf("term %d became %d", term, now)
		}
	})
}

// The leader applies a proposal, but the connection breaks before the response arrives. When the follower retries, the
// leader must not apply the proposal again.
//
// Proves rule 24.1.
func TestLostResponseIsNotAppliedTwice(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before, broken := w.leases(), 0
		for round := 0; broken < testenv.Scale(100, 600); round++ {
			if round == 10_000 {
				w.t.Fatalf("only %d connections were broken", broken)
			}
			leader := w.Leader()
			n := w.nodesExcept(leader)[w.Rand.IntN(2)]
			w.Net.Cut(leader.Host.Name(), n.Host.Name())
			time.Sleep(time.Duration(5+w.Rand.IntN(40)) * time.Millisecond)
			broken += w.Net.Break(leader.Host.Name(), n.Host.Name())
			w.Heal()
			time.Sleep(time.Duration(20+w.Rand.IntN(60)) * time.Millisecond)
		}
		w.waitAcks(20)
		w.checkLeasesKept(before, w.All()...)
	})
}
