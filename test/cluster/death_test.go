package cluster

import (
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The current leader is repeatedly killed and restarted. Players must be unaffected unless their messages pass through the
// killed node.
func TestLeadersDieInARow(t *testing.T) {
	w := startScenario(t)
	l := w.startWorkload(workloadConfig{backends: 3, players: 9, killsNodes: true})
	for round, checked := 0, 0; round < testenv.Scale(3, 20) || checked == 0; round++ {
		leader := w.nodes.WaitLeader()
		unaffected := l.playersAvoiding(leader)
		checked += len(unaffected)
		at := leader.Kill()
		l.waitCreate(w.randomNode())
		t.Logf("creates succeeded again after %v", time.Since(at))
		w.nodes.WaitLeader()
		l.checkNoPause(at, unaffected)
		leader.Start()
		w.nodes.WaitHealthy()
		l.waitForReplies()
	}
	l.verify()
}

// An election finishes before the nodes' leases expire, so the nodes keep passing the load balancer's health check.
func TestNodesStayReadyWhileALeaderIsElected(t *testing.T) {
	w := startScenario(t)
	leader := w.nodes.WaitLeader()
	leader.Kill()
	harness.WaitFor(t, "a new leader", func() bool {
		if !w.nodes.All((*harness.Node).Ready) {
			t.Fatal("a node is not ready during the election")
		}
		return hasNewLeader(w.randomNode(), leader)
	})
}

// A follower that serves only clients is killed. Its clients reconnect to other nodes.
func TestClientsFailOverToAnotherNode(t *testing.T) {
	w := startScenario(t)
	l := w.startWorkload(workloadConfig{backends: 2, players: 12, tunnels: w.nodes[:2].TunnelAddrs(), killsNodes: true})
	victim := w.nodes[2]
	for range testenv.Scale(1, 5) {
		unaffected, lease := l.playersAvoiding(victim), victim.Status().LeaseID
		at := victim.Kill()
		l.waitForReplies()
		l.checkNoPause(at, unaffected)
		if now := victim.Start().Status().LeaseID; now <= lease {
			t.Errorf("lease after the restart = %d, want more than %d", now, lease)
		}
	}
	l.verify()
}

// An owner node is killed. Its native backends reconnect to another node and keep their rooms.
func TestTunnelsFailOverToAnotherNode(t *testing.T) {
	w := startScenario(t)
	leader := w.nodes.WaitLeader()
	l := w.startWorkload(workloadConfig{backends: 2, players: 9, tunnels: w.nodes.Running(leader).TunnelAddrs(), clientNodes: harness.Cluster{leader}, killsNodes: true})
	for range testenv.Scale(1, 5) {
		before, victim := leader.Rooms(l.app), w.nodes.NodeByName(leader.Backends(l.app)["backend-1"].NodeID)
		at := victim.Kill()
		l.waitForReplies()
		l.checkNoMove(leader, before)
		l.checkNoDisconnect(at)
		victim.Start()
	}
	l.verify()
}

// A legacy backend dials a single address. It must keep its rooms when that address moves from a dead node to a live node.
func TestLegacyBackendFollowsItsAddress(t *testing.T) {
	w := startScenario(t)
	edge, first, second, addr := w.nodes[0], w.nodes[1], w.nodes[2], netip.MustParseAddr("10.77.200.1")
	first.Host.AddAddr(addr)
	l := w.startWorkload(workloadConfig{backends: 1, kind: legacy, players: 3, tunnels: []string{addr.String() + ":7147"}, clientNodes: harness.Cluster{edge}, killsNodes: true})
	l.stopRequests() // a legacy backend may lose a create that is in flight
	before := edge.Rooms(l.app)
	first.Kill()
	second.Host.AddAddr(addr)
	l.waitForReplies()
	if owner := edge.Backends(l.app)["backend-1"].NodeID; owner != second.Name {
		t.Errorf("owner node = %s, want %s", owner, second.Name)
	}
	l.checkNoMove(edge, before)
	first.Start()
	l.startRequests()
	l.verify()
}

// A backend dies while the network loses packets. Other backends take over its rooms.
func TestBackendsDieUnderLoss(t *testing.T) {
	w := startScenario(t)
	l := w.startWorkload(workloadConfig{backends: 3, players: 9, roomsMayMove: true})
	w.setLoss(0.02)
	l.backends[w.random.IntN(len(l.backends))].Kill()
	harness.WaitFor(t, "packet loss", func() bool { return w.net.Dropped() >= 10 })
	l.waitForReplies()
	w.heal()
	l.verify()
}

// A node keeps its lease through a short pause. After a long pause it rejoins with a new lease.
func TestPausedNode(t *testing.T) {
	w := startScenario(t)
	l := w.startWorkload(workloadConfig{backends: 3, players: 9, roomsMayMove: true})
	paused := w.randomNode()
	lease := paused.Status().LeaseID
	paused.Signal(syscall.SIGSTOP)
	time.Sleep(3 * time.Second)
	paused.Signal(syscall.SIGCONT)
	l.waitForReplies()
	if now := paused.Status().LeaseID; now != lease {
		t.Errorf("a pause of 3s changed the lease from %d to %d", lease, now)
	}
	paused.Signal(syscall.SIGSTOP)
	w.waitExpired(paused)
	paused.Signal(syscall.SIGCONT)
	w.waitRejoined(paused, lease)
	l.verify()
}

// waitExpired waits until the other nodes report that n's lease has expired. It then sleeps, so that the fault outlasts the
// lease.
func (w *scenario) waitExpired(n *harness.Node) {
	w.t.Helper()
	w.nodes.Running(n).WaitAll("the lease to expire", func(other *harness.Node) bool { return other.Members()[n.Name].Status == "gone" })
	time.Sleep(testenv.Scale(2*time.Second, 30*time.Second))
}

func (w *scenario) waitRejoined(n *harness.Node, oldLease uint64) {
	w.t.Helper()
	harness.WaitWithin(w.t, 30*time.Second, "a new lease", func() bool { return n.Status().LeaseID > oldLease && n.Ready() })
}
