//go:build e2e

package cluster

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func (r *rig) randomFollower() *harness.Node {
	return r.nodes[:3].Running(r.nodes.WaitLeader())[r.random.IntN(2)]
}

func partitionFollower(r *rig) { r.partition(r.randomFollower()) }

func partitionLeader(r *rig) { r.partition(r.nodes.WaitLeader()) }

// partition cuts a node off for 30 s, together with the busiest backend.
func (r *rig) partition(n *harness.Node) {
	backend := r.busiestBackend()
	if !r.anyClient(func(c clientSummary) bool { return c.backend == backend && c.node != n.Name }) {
		heal := r.resetClients(n) // the majority needs a client of the backend
		r.waitAnswers()
		heal()
	}
	r.moveTunnel(backend, n)
	minority := slices.DeleteFunc(slices.Clone(backendNames), func(name string) bool { return r.ownerOf(name) != n })
	if len(minority) == len(backendNames) { // the majority needs a backend
		minority = slices.DeleteFunc(minority, func(name string) bool { return name == backend })
		r.moveTunnel(minority[0], r.nodes.Running(n)[0])
		minority[0] = backend
	}
	leads := n == r.nodes.WaitLeader()
	heal := r.isolate(n, minority...)
	if leads {
		r.waitElection(n)
	}
	r.waitMoved(backend)
	if n.Ready() {
		r.t.Error("the isolated node is still ready")
	}
	r.keepFault(30 * time.Second)
	heal()
	r.timed("rejoin", 10*time.Second, n.WaitReady)
}

// offsetClocks starts the second node in a time namespace, where the clocks of its leases are hours ahead.
func offsetClocks(r *rig) {
	testenv.NeedTools(r.t, "unshare")
	script := fmt.Sprintf("#!/bin/sh\nexec unshare --time --monotonic 3600 --boottime 7200 '%s' \"$@\"\n", harness.Binary(r.t))
	r.nodes[1].Binary = filepath.Join(r.t.TempDir(), "trunkline")
	harness.Check(r.t, os.WriteFile(r.nodes[1].Binary, []byte(script), 0o700))
}

func partitionWithOtherClocks(r *rig) {
	own, _ := os.Readlink("/proc/self/ns/time")
	if other, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/time", r.nodes[1].PID())); other == own {
		testenv.SkipOrFail(r.t, "the kernel did not move the node to a time namespace")
	}
	r.partition(r.nodes[1])
}

// cutLeaderFromVoters leaves the leader connected to a non-voter and to all backends and clients.
func cutLeaderFromVoters(r *rig) {
	leader := r.nodes.WaitLeader()
	r.moveTunnel(r.busiestBackend(), leader)
	r.affectAll()
	r.affectNode(leader, atSilentNode)
	r.net.Cut(leader.Host, hostsOf(r.nodes[:3], leader)...)
	r.waitElection(leader)
	r.waitGone(leader)
	r.waitAnswers()
	r.keepFault(20 * time.Second)
	r.net.Heal()
}

func cutAllLinks(r *rig) {
	for _, n := range r.nodes {
		r.isolate(n)
	}
	r.waitEffect("all health checks fail", func() bool { return !slices.ContainsFunc(r.nodes, (*harness.Node).Ready) })
	r.keepFault(90 * time.Second)
	r.net.Heal()
	r.timed("rejoin", 30*time.Second, r.waitHealthy)
}

// cutOneWay drops the packets between an owner node and the leader in one direction. Across the world the lead would go to the third
// node, so its line fails too.
func cutOneWay(towardsLeader bool) func(*rig) {
	return func(r *rig) {
		leader, victim := r.nodes.WaitLeader(), r.randomFollower()
		r.moveTunnel(r.busiestBackend(), victim)
		r.affectAll()
		r.affectNode(victim, atSilentNode)
		peers := harness.Cluster{leader}
		if r.layout.distant {
			peers = r.nodes.Running(victim)
		}
		for _, peer := range peers {
			if towardsLeader {
				r.net.CutOneWay(victim.Host, peer.Host)
			} else {
				r.net.CutOneWay(peer.Host, victim.Host)
			}
		}
		r.waitGone(victim)
		r.waitAnswers()
		r.keepFault(30 * time.Second)
		r.net.Heal()
		r.timed("rejoin", 10*time.Second, victim.WaitReady)
	}
}

// flapLinks chooses the leader in every second run, because all other nodes then share a link with the victim.
func flapLinks(r *rig) {
	victim, waitDrops := r.nodes.WaitLeader(), r.expectDrops()
	if r.run%2 == 1 {
		victim = r.busiestOwner()
	}
	r.affectAll()
	if victim == r.nodes.WaitLeader() { // its links are also those over which the others renew their leases
		r.record(event{Op: "may move"})
	}
	stop := r.alternate(300*time.Millisecond, 300*time.Millisecond, func() func() { return r.isolate(victim) })
	waitDrops()
	r.keepFault(time.Minute)
	stop()
	r.waitRecovered()
	if moves := r.mostMoves(); moves > 2 {
		r.t.Errorf("a room has moved %d times in a minute, want at most 2", moves)
	}
}

func (r *rig) degradeNetwork() (repair func()) {
	r.disturb(netsim.Path{Loss: 0.05, Jitter: 30 * time.Millisecond})
	return func() { r.disturb(netsim.Path{}) }
}

func losePackets(r *rig) {
	defer r.keepLeases(r.nodes...)()
	waitDrops := r.expectDrops()
	r.affectAll()
	repair := r.degradeNetwork()
	waitDrops()
	r.keepFault(5 * time.Minute)
	r.waitAnswers()
	repair()
}

func serverID(asked, n *harness.Node) string {
	peers := asked.Peers().Peers
	if i := slices.IndexFunc(peers, func(p admin.Peer) bool { return p.NodeID == n.Name }); i >= 0 {
		return peers[i].ServerID
	}
	return ""
}

func removeIsolatedVoter(r *rig) {
	leader, victim := r.nodes.WaitLeader(), r.randomFollower()
	before, term := serverID(leader, victim), leader.Peers().Term
	heal := r.isolate(victim)
	r.waitGone(victim)
	runCLI(r.t, leader, "force-remove", "--yes", victim.Name)
	r.waitAnswers()
	r.keepFault(20 * time.Second)
	heal()
	r.waitEffect("a new server ID", func() bool { return !slices.Contains([]string{"", before}, serverID(leader, victim)) })
	r.waitHealthy()
	if now := leader.Peers().Term; now > term+1 {
		r.t.Errorf("term %d became %d", term, now)
	}
}

// outdateNonVoter moves rooms while a non-voter is cut off. The cut ends within the hold time, so the node still has its clients.
func outdateNonVoter(r *rig) {
	victim, backend := r.nodes[3], r.busiestBackend()
	r.affectAll()
	heal := r.isolate(victim)
	restart := r.killBackend(backend)
	r.waitMoved(backend)
	restart()
	r.waitEffect("an outdated table", func() bool { return victim.Status().TableIndex < r.nodes[0].Status().TableIndex })
	r.keepFault(25 * time.Second)
	heal()
}

func (r *rig) resetTunnels(backend string, n *harness.Node) (repair func()) {
	r.affectBackend(backend)
	r.net.Reset(r.net.Host(backend), n.Host)
	return r.net.Heal
}

func (r *rig) resetClients(n *harness.Node) (repair func()) {
	r.affectNode(n, atVictim)
	r.net.Reset(r.net.Host("clients"), n.Host)
	return r.net.Heal
}

func resetTunnel(r *rig) {
	backend := r.busiestBackend()
	owner := r.nodes.NodeByName(r.busiest(func(k *checker, _ *clientSummary) string { return k.owners[backend] }))
	heal := r.resetTunnels(backend, owner)
	r.waitEffect("a tunnel to another node", func() bool { return !slices.Contains([]*harness.Node{nil, owner}, r.ownerOf(backend)) })
	heal()
}

func changeAddress(r *rig) {
	moved := r.nodes[2]
	before := serverID(r.nodes[0], moved)
	r.control.stopRequests() // the requests read the node's address
	restart := r.killNode(moved)
	r.waitAnswers()
	harness.Check(r.t, moved.Host.SetAddr(netip.MustParseAddr("10.77.9.3")))
	moved.SetIP(moved.Host.Addr.String())
	restart()
	r.timed("rejoin", 30*time.Second, moved.WaitReady)
	r.waitEffect("all nodes list the new address", func() bool {
		return r.nodes.All(func(n *harness.Node) bool { return n.Members()[moved.Name].NodeAddr == moved.Node })
	})
	if now := serverID(r.nodes[0], moved); now != before {
		r.t.Errorf("server ID %s became %s", before, now)
	}
	r.control.startRequests()
}

// addClientAtEachNode gives each of the six rooms a client at all three nodes. With fewer clients, it depends on the rooms' placement
// whether any session uses the link between two given nodes. It applies only to one region, where the mutants run.
func addClientAtEachNode(r *rig) {
	if !r.layout.distant {
		r.size = max(r.size, 6*3)
	}
}

// dropLargePackets silently drops packets above 1,200 bytes between two followers.
func dropLargePackets(r *rig) {
	defer r.keepLeases(r.nodes...)()
	leader, waitDrops := r.nodes.WaitLeader(), r.expectDrops()
	pair := r.nodes.Running(leader)
	r.affectAll()
	if !r.layout.distant && harness.InFakeTime(r.t) {
		r.limits[groupNames[inRoom]] = 2 * time.Second // the link must not wait for its read timeout
	}
	r.net.LimitPacketSize(pair[0].Host, pair[1].Host, 1200)
	waitDrops()
	r.waitAnswers()
	r.keepFault(30 * time.Second)
	r.waitAnswers()
	r.net.Heal()
}
