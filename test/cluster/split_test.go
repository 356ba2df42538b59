//go:build e2e

package cluster

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule 21.5: Two nodes that cannot reach each other use one relay, never two. The traffic stays encrypted end to end. Sessions
// stay connected, and within a region pause for about 7 s.
//
// The link between two followers is cut. The leader must relay it, and the cluster status must report that. Sessions that use
// the link must get replies during the cut, and the link must return to the direct path afterwards.
func TestFakeTimeSessionsSurviveACutLink(t *testing.T) {
	startInFakeTime(t, func(t *testing.T, w *scenario) {
		leader := w.nodes.WaitLeader()
		followers := w.nodes.Running(leader)
		owner, edge := followers[0], followers[1]
		l := w.startWorkload(workloadConfig{
			backends: 2, players: 9, tunnels: []string{owner.Tunnel}, clientNodes: harness.Cluster{edge, leader},
			hosts: harness.Cluster{leader}, // the cut must not affect the connections of backends and players
		})
		unaffected, began := l.playersAvoiding(edge), time.Now()
		w.net.Cut(owner.Host, edge.Host)
		harness.WaitWithin(t, 30*time.Second, "status to report the pair and its relay", func() bool {
			return slices.ContainsFunc(leader.ClusterStatus().Unreachable, func(p admin.NodePair) bool { return p.Via == leader.Name })
		})
		l.waitForReplies()
		t.Logf("every player had a reply %v after the cut", time.Since(began).Round(time.Millisecond))
		harness.WaitFor(t, "rooms why to name the relay", func() bool {
			for room := range leader.Rooms(l.app) {
				why, _ := leader.AdminAPI().ExplainRoom(t.Context(), admin.Filter{Room: room})
				if slices.ContainsFunc(why.Sessions, func(s admin.SessionPath) bool {
					return s.NodeID == edge.Name && s.Relay == leader.Name && s.OwnerNode == owner.Name
				}) {
					return true
				}
			}
			return false
		})
		time.Sleep(15 * time.Second) // the cut lasts, and the other players must not pause meanwhile
		l.checkNoPause(began, unaffected)
		w.heal()
		harness.WaitWithin(t, 30*time.Second, "status to clear the pair", func() bool { return len(leader.ClusterStatus().Unreachable) == 0 })
		l.waitForReplies()
		l.checkNoDisconnect(began)
		l.verify()
	})
}

// Rule distance.14: A client without an SDK is disconnected from a node that is cut off once that node cannot serve it, so that it can
// go to another. It stays if the other nodes are known to be down.
func TestFakeTimePlainClientsLeaveOnlyIfOthersMayServe(t *testing.T) {
	for name, test := range map[string]struct {
		fault  func(w *scenario, victim *harness.Node)
		leaves time.Duration // 0 if they stay
	}{
		"cut from the leader": {func(w *scenario, n *harness.Node) { w.net.Cut(n.Host, w.nodes.WaitLeader().Host) }, 3 * time.Second},
		"cut from all":        {func(w *scenario, n *harness.Node) { w.net.Cut(n.Host, hostsOf(w.nodes, n)...) }, 7 * time.Second},
		"the others are down": {func(w *scenario, n *harness.Node) {
			for _, other := range w.nodes.Running(n) {
				other.Kill()
			}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			startInFakeTime(t, func(t *testing.T, w *scenario) {
				leader := w.nodes.WaitLeader()
				victim := w.nodes.Running(leader)[0]
				l := w.startWorkload(workloadConfig{
					backends: 1, players: 1, tunnels: []string{victim.Tunnel}, clientNodes: harness.Cluster{victim}, hosts: harness.Cluster{victim},
				})
				l.stopRequests()
				test.fault(w, victim)
				time.Sleep(cmp.Or(test.leaves, 20*time.Second)) // the clock is simulated
				left := slices.ContainsFunc(l.history.All(), func(e event) bool { return e.Op == "disconnected" })
				if left != (test.leaves > 0) {
					t.Errorf("the client was disconnected: %v", left)
				}
			})
		})
	}
}
