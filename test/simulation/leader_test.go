package simulation

import (
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file stands for the goroutines of cluster.Leader. The real LeaseGranter makes their decisions.

type leadership struct {
	leads    bool
	granter  cluster.LeaseGranter
	contacts consensus.LeaderContacts
}

func (n *node) startTerm() {
	n.endTerm()
	term := n.w.term
	n.leads, n.term, n.leader = true, term, n
	n.reach("a node is elected", term)
	n.granter.StartTerm(term, n.table.Leases(), n.awakeClock())
	n.overlapElection(term)
	if n.w.hasAlarms {
		n.startWaker()
	}
	n.every(time.Second, func() bool {
		if n.term == term {
			n.expireLeases()
			n.unbindRemovedNodes()
		}
		return n.term == term
	})
}

// overlapElection asks one peer, which makes a majority, when it has last heard an earlier leader.
func (n *node) overlapElection(term uint64) {
	peer := n.w.nodes[(n.machine+1+n.w.intn(nodeCount-1))%nodeCount]
	n.call(peer.process, func() {
		silence := peer.awakeClock().Sub(peer.contacts.Before(term))
		peer.call(n.process, func() {
			now := n.awakeClock()
			silence = min(silence, now.Sub(n.contacts.Before(term)))
			if silence > n.w.times.FailOver/2 {
				n.reach("the leases overlap an election")
			}
			n.granter.CountFrom(term, now.Add(-silence), n.w.times.FailOver)
		})
	})
}

func (n *node) endTerm() {
	n.leads = false
	n.granter.EndTerm()
}

func (n *node) handleRenew(from *node, respond func(error)) {
	term, err := n.granter.Renew(n.table, from.lease, 0, !from.removed, n.awakeClock())
	if err != nil {
		respond(err)
		return
	}
	lease, deposed := from.lease, n.term != n.w.term
	n.confirmLeadership(term, func(confirmed bool) {
		_, err := cluster.AnswerRenewal(n.table, lease, confirmed)
		if err == nil && deposed {
			n.w.failf("I6: %v grants a renewal that arrived after the next election", n)
		}
		if deposed && errors.Is(err, cluster.ErrNoLeader) {
			n.reach("a deposed leader rejects a renewal")
		}
		if err == nil && n.w.now < n.w.diskStalledUntil {
			n.reach("a leader grants a renewal while it cannot commit")
		}
		respond(err)
	})
}

// confirmLeadership stands for consensus.Replica.ConfirmLeadership. It waits for the next heartbeat and its answer, and commits
// nothing. An election may pass between the answer and the grant. In this model, an election raises the term of both other nodes.
func (n *node) confirmLeadership(term uint64, done func(confirmed bool)) {
	w := n.w
	n.contacts.Record(term, n.awakeClock())
	n.after(w.between(0, w.times.Tick)+w.latency, func() {
		answered := w.term == term && w.hasQuorum(n)
		if answered {
			peer := pick(w, w.reachedPeers(n)...)
			peer.contacts.Record(term, peer.awakeClock())
		}
		n.after(w.between(0, w.latency), func() { done(answered && n.leads && n.term == term) })
	})
}

func (n *node) expireLeases() {
	now := n.awakeClock()
	if n.granter.AllowForPause(now) > 0 {
		n.reach("a leader notices its pause")
	}
	for _, l := range n.granter.MarkOverdue(n.table.Leases(), now, n.w.times.ExpireAfter) {
		term := n.term
		n.after(pick(n.w, 0, 900*ms), func() { // the proposal may wait for other batches
			if n.term == term {
				n.commit([]placement.Command{&placement.EndLease{Lease: l.ID}}, func([]placement.Result) {
					n.reach("the leader ends a lease", uint64(l.ID))
				})
			}
		})
	}
}

// unbindRemovedNodes completes a force-remove once the node's leases have ended. A lock keeps nodes from joining meanwhile.
func (n *node) unbindRemovedNodes() {
	w := n.w
	if slices.ContainsFunc(w.tail, func(e *entry) bool { return e.joins }) {
		return
	}
	for i, name := range nodeNames {
		if !w.removing[i] || slices.ContainsFunc(n.table.Leases(), func(l placement.Lease) bool { return l.Node == name }) {
			continue
		}
		n.commit([]placement.Command{&placement.Unbind{NodeID: name}}, func([]placement.Result) {
			n.reach("a force-remove completes", uint64(i))
			w.removing[i] = false
		})
	}
}

// placeRoom returns the command that gives a room a live backend, or nil.
func (n *node) placeRoom(room wire.RoomID) []placement.Command {
	row, known := n.table.Lookup(app, room)
	to, err := n.choose(room, placement.Inputs{Taint: row.Taint, Random: n.w.random.Uint64()})
	switch {
	case err != nil || known && !row.Free:
		return nil
	case known:
		return []placement.Command{&placement.Move{App: app, Room: room, Expect: row.Epoch, To: to}}
	}
	return []placement.Command{&placement.Create{App: app, Room: room, Backend: to, Mode: placement.TentativeRow}}
}
