package simulation

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

var nodeNames = [nodeCount]string{"a", "b", "c"}

// node stands for cluster.Node. owner_test.go and session_test.go add its router.
type node struct {
	*process
	leadership
	table    *placement.Table // survives a restart
	term     uint64
	leader   *node
	awaiting []*proposal // committed, but missing from the local table

	lease    wire.LeaseID
	member   bool // the first renewal was granted
	removed  bool // an operator has removed the node's replica
	requests uint64

	tunnels    []*tunnel
	graces     []wire.BackendID // the backends with a running grace period
	frozen     [roomCount]bool  // the room's row is being released or transferred
	sweepIsDue bool             // a backend may lack its grace period
	placing    [roomCount]bool
	sessions   []*session
}

func (w *world) startNode(machine int, table *placement.Table) *node {
	n := &node{process: w.newProcess(machine), table: table}
	n.permit.Node, n.permit.Waived = &n.deadline, func() bool { return table.ServesWithoutQuorum(app) }
	n.contacts.Record(0, n.awakeClock())
	w.nodes[machine] = n
	n.after(0, n.join)
	return n
}

// restart ends the process, and starts a new one after the given time.
func (n *node) restart(down, silence time.Duration) {
	n.exit(silence)
	n.w.after(down, func() {
		table := n.table
		if n.w.oneIn(8) {
			n.reach("a node restores a snapshot", table.Index())
			var file bytes.Buffer
			_, err := table.Snapshot().WriteTo(&file)
			if table = placement.New(); errors.Join(err, table.Restore(&file)) != nil {
				n.w.failf("I4: %v cannot restore its snapshot", n)
			}
		}
		n.w.startNode(n.machine, table)
	})
}

func (n *node) join() {
	n.propose(&placement.OpenLease{NodeID: nodeNames[n.machine]}, func(r placement.Result) {
		if r.Outcome != placement.Done {
			n.reach("a revoked node cannot join")
			n.after(n.w.between(500*ms, 1500*ms), n.join)
			return
		}
		n.lease = r.Node
		n.reach("a node opens a lease", uint64(n.lease))
		n.renew()
		n.every(n.w.times.Renew, func() bool {
			if n.renew(); n.hasDroppedOut() {
				n.reach("a node has dropped out")
				n.askToLeave()
			}
			n.sweepTunnels(n.w.times.Renew)
			n.reconcileSessions()
			return true
		})
	})
}

func (n *node) renew() {
	w, leader, sent := n.w, n.leader, n.clock()
	if w.lostRenewal[n.machine] > 0 {
		w.lostRenewal[n.machine]--
		n.reach("a renewal is lost")
		return
	}
	n.call(leader.process, func() {
		leader.handleRenew(n, func(err error) {
			leader.call(n.process, func() { n.renewed(sent, err) })
		})
	})
}

func (n *node) renewed(sent time.Time, err error) {
	if errors.Is(err, cluster.ErrLeaseOver) {
		n.reach("the leader tells a node that its lease is over")
		n.restart(50*ms, 0)
	}
	if err != nil {
		return
	}
	lapsed := n.member && !n.deadline.Held()
	n.deadline.Extend(sent, n.w.times.Lease)
	n.member = true
	if lapsed {
		n.reach("a node's expired lease is renewed")
		n.w.checkLapse(n.process)
		n.w.checkNodeLease(n)
		n.handleUnleased()
		n.reconcileSessions()
	}
}

func (n *node) tableChanged() {
	if _, open := n.table.Lease(n.lease); n.lease != 0 && !open {
		n.reach("a node finds its lease ended")
		n.restart(50*ms, 0)
		return
	}
	n.reconcileTunnels()
	n.finishProposals()
	n.reconcileSessions()
}

// proposal stands for a call of cluster.Proposer.
type proposal struct {
	commands func(leader *node) []placement.Command // returns nil for a barrier
	attempts int                                    // 0 for no limit
	done     func(placement.Result)                 // receives the zero Result if the outcome is unknown

	finished bool
	index    uint64
	result   placement.Result
}

func (p *proposal) giveUp() {
	if !p.finished {
		p.finished = true
		p.done(placement.Result{})
	}
}

const proposalRetry = 800 * ms

func (n *node) propose(command placement.Command, done func(placement.Result)) {
	n.submit(&proposal{commands: func(*node) []placement.Command { return []placement.Command{command} }, done: done})
}

// submit sends a proposal to the leader until a response arrives. Any of the attempts may commit, even much later.
func (n *node) submit(p *proposal) {
	attempt := func() bool {
		if leader := n.leader; leader != nil && p.index == 0 {
			n.call(leader.process, func() { leader.handleProposal(n, p) })
		}
		return true
	}
	attempt()
	n.every(proposalRetry, func() bool {
		if p.attempts--; p.attempts == 0 && !p.finished {
			n.reach("a proposal times out")
			p.giveUp()
		}
		return !p.finished && attempt()
	})
}

func (n *node) handleProposal(from *node, p *proposal) {
	if !n.leads {
		return
	}
	n.commit(p.commands(n), func(results []placement.Result) {
		index := n.table.Index()
		n.call(from.process, func() {
			if p.index != 0 {
				return
			}
			if p.index = index; len(results) > 0 {
				p.result = results[len(results)-1]
			}
			from.awaiting = append(from.awaiting, p)
			from.finishProposals()
		})
	})
}

func (n *node) finishProposals() {
	for {
		i := slices.IndexFunc(n.awaiting, func(p *proposal) bool { return p.index <= n.table.Index() })
		if i < 0 {
			return
		}
		p := n.awaiting[i]
		if n.awaiting = slices.Delete(n.awaiting, i, i+1); !p.finished {
			p.finished = true
			p.done(p.result)
		}
	}
}
