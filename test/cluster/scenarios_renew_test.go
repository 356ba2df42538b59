//go:build e2e

package cluster

import (
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// waitRenewals waits until each of the nodes has been granted the given number of further renewals.
func (r *rig) waitRenewals(count float64, nodes ...*harness.Node) {
	r.t.Helper()
	const metric = "trunkline_lease_renewals_total"
	before := map[*harness.Node]float64{}
	for _, n := range nodes {
		before[n] = n.Metric(metric)
	}
	for _, n := range nodes {
		harness.WaitFor(r.t, "renewals of "+n.Name, func() bool { return n.Metric(metric) >= before[n]+count })
	}
}

func slowAllDisks(r *rig) {
	defer r.keepLeases(r.nodes...)()
	for _, n := range r.nodes {
		defer r.disturbSyncs(n, syncFault{delay: 500 * time.Millisecond})()
	}
	r.control.waitCreate(r.nodes[0])
	r.waitRenewals(4, r.nodes...)
	r.keepFault(30 * time.Second)
	r.waitAnswers()
}

func keepOneNode(r *rig) { r.nodes = r.nodes[:1] }

func stallOnlyDisk(r *rig) {
	defer r.keepLeases(r.nodes...)()
	defer r.disturbSyncs(r.nodes[0], syncFault{delay: 15 * time.Second})()
	r.waitRenewals(4, r.nodes...)
	r.keepFault(15 * time.Second)
	r.waitAnswers()
}

func stallLeadersDisk(r *rig) {
	defer r.keepLeases(r.nodes...)()
	leader := r.nodes.WaitLeader()
	repair := r.disturbSyncs(leader, syncFault{delay: 3 * time.Second})
	r.waitEffect("a sync takes 3 s", func() bool {
		return leader.Metric("trunkline_raft_sync_waiting_seconds") > 2.5 || leader.Metric("trunkline_raft_sync_longest_seconds") >= 3
	})
	r.keepFault(3500 * time.Millisecond)
	repair()
	r.control.waitCreate(leader)
}

// starveLeader gives the leader a twentieth of the time. The pauses of every second run are long enough for an election.
func starveLeader(r *rig) {
	leader := r.nodes.WaitLeader()
	others := r.nodes.Running(leader)
	defer r.keepLeases(others...)()
	r.affectNode(leader, atSilentNode)
	off := []time.Duration{380 * time.Millisecond, 1900 * time.Millisecond}[r.run%2]
	stop := r.alternate(off, off/19, func() func() { return pause(leader.Process) })
	r.waitDelayed(off / 2)
	r.waitRenewals(4, others...)
	r.keepFault(20 * time.Second)
	stop()
	if !leader.Running() {
		r.t.Error("the starved node has exited")
	}
}

// restoreQuorum keeps the nodes apart until the backends retry at their lowest rate, but for less than the hold.
func restoreQuorum(r *rig) {
	for _, n := range r.nodes {
		r.isolate(n)
	}
	r.waitEffect("all leases expire", func() bool { return !slices.ContainsFunc(r.nodes, (*harness.Node).Ready) })
	r.keepFault(r.between(18*time.Second, 22*time.Second))
	r.net.Heal()
	harness.WaitFor(r.t, "an election", func() bool {
		return slices.ContainsFunc(r.nodes, func(n *harness.Node) bool { return n.Metric("trunkline_raft_leading") == 1 })
	})
	r.timed("after the election", reconnectLimit, func() { r.waitAnswersUpTo(atSilentNode) })
}
