//go:build e2e

package faults

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var times = cluster.TimesOf(placement.OneRegion)

// When the leader dies, its lease expires, but all other nodes keep their leases.
//
// Proves rule 23.3.
func TestLeaderChangeEndsNoLease(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before, leader := w.leases(), w.Leader()
		rest := w.nodesExcept(leader)
		began := time.Now()
		w.kill(leader)
		over := func() bool {
			_, open := rest[0].Get().Table().Lease(before[leader.Name])
			return !open
		}
		w.checkHoldsFor(times.ExpireAfter, "the lease of the dead leader is open, and the others hold theirs", func() bool {
			return !over() && w.allHoldLeases(rest...)
		})
		w.WaitUntil("the dead leader's lease expires", over)
		took := time.Since(began)
		w.t.Logf("the lease expired after %v", took)
		if took > times.ExpireAfter+2*times.FailOver+4*time.Second { // allows for a second election
			w.t.Errorf("the lease expired after %v", took)
		}
		w.checkLeasesKept(before, rest...)
		leader.Start().WaitJoined()
	})
}

func (w *scenario) allHoldLeases(nodes ...*clustertest.Node) bool {
	for _, n := range nodes {
		if _, held := n.Get().LeaseUntil(); !held {
			return false
		}
	}
	return true
}

// An isolated node must stop using its lease before the leader declares the lease expired.
//
// Proves rule 23.3.
func TestCutOffNodeStopsBeforeItsLeaseEnds(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before, leader, n := w.leases(), w.Leader(), w.Follower()
		w.cutOff(n)
		began := time.Now()
		var heldUntil time.Duration
		w.WaitUntil("the lease expires", func() bool {
			_, open := leader.Get().Table().Lease(before[n.Name])
			if _, held := n.Get().LeaseUntil(); held && n.Get().LeaseID() == before[n.Name] {
				heldUntil = time.Since(began)
			}
			return !open
		})
		took := time.Since(began)
		w.t.Logf("the node held its lease for %v, which ended after %v", heldUntil, took)
		// The last renewal may have arrived as much as times.Renew plus times.Tick before the cut.
		if soonest := times.ExpireAfter - times.Renew - times.Tick - 100*time.Millisecond; took < soonest {
			w.t.Errorf("the lease expired after %v, want at least %v", took, soonest)
		}
		if latest := times.ExpireAfter + 3*time.Second; took > latest {
			w.t.Errorf("the lease expired after %v, want at most %v", took, latest)
		}
		if heldUntil+times.ExpireAfter-times.Lease-times.Renew > took {
			w.t.Errorf("the node held its lease for %v, which ended after %v", heldUntil, took)
		}
		w.checkLeasesKept(before, w.nodesExcept(n)...)
		w.Heal()
		w.WaitUntil("the node has another lease", func() bool { s := n.WaitJoined().LeaseID(); return s != before[n.Name] && s != 0 })
	})
}

// A leader must not renew leases while it is isolated, because the next leader would not know about those renewals. A hung
// disk keeps the leader from stepping down.
//
// Proves rule 23.3.
func TestIsolatedLeaderGrantsNothing(t *testing.T) {
	for name, fault := range map[string]func(w *scenario, leader *clustertest.Node){
		"cut off": func(w *scenario, leader *clustertest.Node) { w.cutOff(leader) },
		"disk": func(w *scenario, leader *clustertest.Node) {
			leader.Disk.Hang()
			w.cutOff(leader)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runScenario(t, 3, func(w *scenario) {
				leader := w.Leader()
				time.Sleep(time.Duration(w.Rand.Int64N(int64(times.Renew))))
				began := time.Now()
				fault(w, leader)
				latest := map[string]time.Duration{}
				look := func(nodes ...*clustertest.Node) {
					for _, n := range nodes {
						if l := n.TryGet(); l != nil {
							if until, held := l.LeaseUntil(); held { // for an expired lease, until is the present
								latest[n.Name] = until.Sub(began)
							}
						}
					}
				}
				w.WaitUntil("there is a new leader", func() bool {
					seen := latest
					latest = map[string]time.Duration{}
					look(w.All()...)
					if findLeader(w.nodesExcept(leader)...) == nil {
						return false
					}
					latest = seen // keep the last values seen before the election
					return true
				})
				// Keep watching only the old leader. The other nodes can now renew their leases with the new leader.
				for end := time.Now().Add(testenv.Scale(time.Second, 4*time.Second)); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
					look(leader)
				}
				for node, until := range latest {
					w.t.Logf("%s, leader %v: its lease is until %v", node, node == leader.Name, until)
					if until > times.Lease {
						w.t.Errorf("the faulty leader renewed the lease of %s until %v after the fault, want at most %v",
							node, until, times.Lease)
					}
				}
				leader.Disk.Heal()
				w.Heal()
				leader.WaitJoined()
			})
		})
	}
}

// A revoked node is removed within five seconds, and all nodes reject its key. Its lease then expires as usual.
//
// Proves rule membership.7.
func TestRevokedNodeIsOut(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before := w.leases()
		n := w.Node("n3") // avoid n1, because the workload's impostor uses its key
		thief := newImpostor(w.t, w.Cluster, n.Name)
		if _, err := thief.call(w.Node("n1"), methodStatus, []byte("{}")); err != nil {
			w.t.Fatalf("call before the revocation: %v", err)
		}
		began := time.Now()
		if err := w.Node("n2").Get().Revoke(w.t.Context(), n.Name); err != nil {
			w.t.Fatal(err)
		}
		if err := n.WaitExit(); err == nil {
			w.t.Error("the node exited without an error")
		}
		rest := w.nodesExcept(n)
		w.WaitUntil("its replica is gone", func() bool { return len(rest[0].Get().Peers()) == 2 })
		took := time.Since(began)
		w.t.Logf("removed after %v", took)
		if took > 5*time.Second {
			w.t.Errorf("removed after %v, want at most 5s", took)
		}
		for _, to := range rest {
			if _, err := thief.call(to, methodStatus, []byte("{}")); err == nil {
				w.t.Errorf("%s accepted a revoked key", to.Name)
			}
		}
		w.WaitUntil("its lease has expired", func() bool {
			_, open := rest[0].Get().Table().Lease(before[n.Name])
			return !open
		})
		w.waitAcks(20)
		w.checkLeasesKept(before, rest...)
	})
}
