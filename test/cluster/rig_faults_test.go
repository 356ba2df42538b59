//go:build e2e

package cluster

import (
	"context"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func (r *rig) between(least, most time.Duration) time.Duration {
	return least + time.Duration(r.random.Int64N(int64(most-least)))
}

// keepFault sleeps until d after the start of the run. It returns immediately in a short run.
func (r *rig) keepFault(d time.Duration) { time.Sleep(scale(r.t, 0, time.Until(r.began.Add(d)))) }

// waitEffect waits for proof that the fault has had an effect. Every run must call it.
func (r *rig) waitEffect(what string, happened func() bool) {
	r.t.Helper()
	harness.WaitFor(r.t, "the effect of the fault: "+what, happened)
	r.hadEffect = true
}

// expectEvent returns a function that waits for an event of this kind, as the effect of the fault.
func (r *rig) expectEvent(op string) (wait func()) {
	before := r.count(op)
	return func() {
		r.t.Helper()
		r.waitEffect("an event "+op, func() bool { return r.count(op) > before })
	}
}

// timed records how long wait takes, for I5.
func (r *rig) timed(name string, limit time.Duration, wait func()) {
	began := time.Now()
	wait()
	r.limits[name] = limit
	r.record(event{Op: "timed", Text: name, Began: began.UnixNano()})
}

// busiest returns the name that most clients have. It waits while all names are empty.
func (r *rig) busiest(nameOf func(*checker, *clientSummary) string) string {
	counts := map[string]int{}
	harness.WaitFor(r.t, "a victim", func() bool {
		return query(r, func(k *checker) bool {
			for _, c := range k.clients {
				counts[nameOf(k, c)]++
			}
			delete(counts, "")
			return len(counts) > 0
		})
	})
	return slices.MaxFunc(slices.Sorted(maps.Keys(counts)), func(a, b string) int { return counts[a] - counts[b] })
}

func (r *rig) busiestBackend() string {
	return r.busiest(func(_ *checker, c *clientSummary) string { return c.backend })
}

// busiestOwner skips the first leader if the victim must be a follower. Across the world, a backend returns to that node by itself.
func (r *rig) busiestOwner() *harness.Node {
	return r.nodes.NodeByName(r.busiest(func(k *checker, c *clientSummary) string {
		owner := k.owners[c.backend]
		if r.layout.distant && r.spec.tunnelsAtFollowers && owner == r.nodes[0].Name {
			return ""
		}
		return owner
	}))
}

func (r *rig) busiestClientNode() *harness.Node {
	return r.nodes.NodeByName(r.busiest(func(_ *checker, c *clientSummary) string { return c.node }))
}

// ownerOf returns the backend's owner node, or nil.
func (r *rig) ownerOf(backend string) *harness.Node {
	return r.nodes.NodeByName(query(r, func(k *checker) string { return k.owners[backend] }))
}

// moveTunnel resets the backend's tunnel until the backend has attached to n.
func (r *rig) moveTunnel(backend string, n *harness.Node) {
	r.affectBackend(backend)
	for _, other := range r.nodes.Running(n) {
		r.net.Reset(r.net.Host(backend), other.Host)
	}
	harness.WaitFor(r.t, backend+" to attach to "+n.Name, func() bool { return r.ownerOf(backend) == n })
	r.net.Heal()
	r.endPreparation()
}

// endPreparation starts the run again, so that its times omit what has happened so far.
func (r *rig) endPreparation() {
	r.waitAnswers()
	r.record(event{Op: "prepared"})
	r.before, r.began = r.clientSummaries(), time.Now()
}

func (r *rig) anyClient(match func(clientSummary) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.clientSummaries())), match)
}

// mostMoves returns the highest number of moves that a client has seen in this run.
func (r *rig) mostMoves() (most int) {
	for user, c := range r.clientSummaries() {
		most = max(most, c.moves-r.before[user].moves)
	}
	return most
}

// waitMoved waits until the backend's clients have replies from a new epoch, except for the clients of silent nodes.
func (r *rig) waitMoved(backend string) {
	r.t.Helper()
	r.waitEffect("the rooms of "+backend+" move", func() bool {
		moved := false
		for user, c := range r.clientSummaries() {
			if before := r.before[user]; before.backend == backend && c.group != atSilentNode {
				if moved = c.epoch > before.epoch; !moved {
					break
				}
			}
		}
		return moved
	})
	r.waitAnswers()
}

// waitDelayed waits until a client has waited at least d for an answer.
func (r *rig) waitDelayed(d time.Duration) {
	r.t.Helper()
	r.waitEffect("a delayed answer", func() bool { return r.longestWait() >= d })
}

func (r *rig) longestWait() time.Duration {
	return query(r, func(k *checker) time.Duration { return slices.Max(append(slices.Collect(maps.Values(k.longest)), 0)) })
}

func (r *rig) waitGone(n *harness.Node) {
	r.t.Helper()
	r.waitEffect("the lease of "+n.Name+" expires", func() bool {
		return r.nodes[:3].Running(n).All(func(other *harness.Node) bool { return other.Members()[n.Name].Status == "gone" })
	})
}

func (r *rig) waitNewLeader(old *harness.Node) {
	r.t.Helper()
	r.waitEffect("a new leader", func() bool { return hasNewLeader(r.nodes[:3].Running(old)[0], old) })
}

// keepLeases returns a function that checks that the nodes still have their current leases.
func (r *rig) keepLeases(nodes ...*harness.Node) (check func()) {
	before := map[*harness.Node]uint64{}
	for _, n := range nodes {
		before[n] = n.Status().LeaseID
	}
	return func() {
		r.t.Helper()
		for n, lease := range before {
			n.WaitReady()
			if now := n.Status().LeaseID; now != lease {
				r.t.Errorf("the lease of %s has changed from %d to %d", n.Name, lease, now)
			}
		}
	}
}

// affectNode declares a victim before its fault begins. The node's clients may be disconnected, and join the group g.
func (r *rig) affectNode(n *harness.Node, g group) {
	r.record(event{Op: "victim", Node: n.Name, N: int(g)})
}

func (r *rig) affectBackend(name string) { r.record(event{Op: "victim", Backend: name}) }

// affectAll declares that the fault may delay every client.
func (r *rig) affectAll() { r.record(event{Op: "victim"}) }

func (r *rig) killBackend(name string) (repair func()) {
	r.affectBackend(name)
	r.backends[name].Kill()
	r.record(event{Op: "killed", Backend: name})
	return func() {
		if !r.backends[name].Running() { // restartCrashed has it if it had crashed before
			r.startBackend(name)
		}
	}
}

func (r *rig) pauseBackend(name string) (repair func()) {
	r.affectBackend(name)
	return pause(r.backends[name].Process)
}

func (r *rig) killNode(n *harness.Node) (repair func()) {
	r.affectNode(n, atVictim)
	n.Kill()
	return n.Launch
}

func (r *rig) pauseNode(n *harness.Node) (repair func()) {
	r.affectNode(n, atSilentNode)
	return pause(n.Process)
}

func pause(p *harness.Process) (resume func()) {
	p.Signal(syscall.SIGSTOP)
	return func() { p.Signal(syscall.SIGCONT) }
}

// isolate cuts a node and some backends off from all other nodes. The backends and all clients still reach the node.
func (r *rig) isolate(n *harness.Node, backends ...string) (repair func()) {
	r.affectNode(n, atSilentNode)
	others := hostsOf(r.nodes, n)
	r.net.Cut(n.Host, others...)
	for _, name := range backends {
		r.affectBackend(name)
		r.net.Cut(r.net.Host(name), others...)
	}
	return r.net.Heal
}

func hostsOf(nodes harness.Cluster, except *harness.Node) (hosts []*faultnet.Host) {
	for _, n := range nodes {
		if n != except {
			hosts = append(hosts, n.Host)
		}
	}
	return hosts
}

// alternate starts and repairs a fault again and again, until the returned function is called.
func (r *rig) alternate(on, off time.Duration, fault func() (repair func())) (stop func()) {
	return harness.Go(r.t, func(ctx context.Context) {
		for ctx.Err() == nil {
			repair := fault()
			time.Sleep(on) // the length of the fault
			repair()
			time.Sleep(off) // the time between two faults
		}
	})
}

// expectDrops returns a function that waits until the network has dropped a packet, as the effect of the fault.
func (r *rig) expectDrops() (wait func()) {
	before := r.net.Dropped()
	return func() {
		r.t.Helper()
		r.waitEffect("a dropped packet", func() bool { return r.net.Dropped() > before })
	}
}

// restartIfExited does the job of a process supervisor, until the node is ready.
func (r *rig) restartIfExited(n *harness.Node) {
	r.t.Helper()
	harness.WaitFor(r.t, n.Name+" to recover", func() bool {
		if !n.Running() {
			n.Launch()
		}
		return n.Ready() && r.nodes.AllLive()
	})
}
