package simulation

import (
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file stands for the goroutines of cluster.Leader. The real LeaseGranter makes their decisions.

type leadership struct {
	leads       bool
	granter     cluster.LeaseGranter
	renewals    []renewal
	tickPending bool
}

type renewal struct {
	result  cluster.PendingRenewal
	lease   wire.LeaseID
	deposed bool // a later term had begun when the renewal arrived
	respond func(error)
}

func (n *node) startTerm() {
	n.endTerm()
	term := n.w.term
	n.leads, n.term, n.leader = true, term, n
	n.reach("a node is elected", term)
	n.granter.StartTerm(n.table.Leases(), n.awakeClock())
	n.every(time.Second, func() bool {
		if n.term == term {
			n.expireLeases()
			n.unbindRemovedNodes()
		}
		return n.term == term
	})
}

func (n *node) endTerm() {
	n.leads = false
	n.granter.EndTerm()
	n.answerRenewals()
}

func (n *node) handleRenew(from *node, respond func(error)) {
	result, err := n.granter.Renew(n.table, from.lease, 0, !from.removed, n.awakeClock())
	if err != nil {
		respond(err)
		return
	}
	n.renewals = append(n.renewals, renewal{result, from.lease, n.term != n.w.term, respond})
	if tick := n.w.times.Tick; !n.tickPending { // ticks without renewals do nothing, so the model skips them
		n.tickPending = true
		n.after(tick-n.w.now%tick, n.tick)
	}
}

func (n *node) tick() {
	n.tickPending = false
	if pending := n.granter.TakePending(); len(pending) > 0 {
		n.commit(nil, func([]placement.Result) {
			cluster.ResolveRenewals(pending, true)
			n.answerRenewals()
		})
	}
}

func (n *node) answerRenewals() {
	n.renewals = slices.DeleteFunc(n.renewals, func(r renewal) bool {
		if len(r.result) == 0 {
			return false
		}
		_, err := cluster.AnswerRenewal(n.table, r.lease, <-r.result)
		if err == nil && r.deposed {
			n.w.failf("I6: %v grants a renewal that arrived after the next election", n)
		}
		if r.deposed && errors.Is(err, cluster.ErrNoLeader) {
			n.reach("a deposed leader rejects a renewal")
		}
		r.respond(err)
		return true
	})
}

func (n *node) expireLeases() {
	now := n.awakeClock()
	if n.granter.AllowForPause(now) > 0 {
		n.reach("a leader notices its pause")
	}
	for _, l := range n.granter.MarkOverdue(n.table.Leases(), now, n.w.times.ExpireAfter) {
		term := n.term
		n.after(pick(n.w, 0, 900*ms), func() { // the proposal may wait for other batches, while ticks do not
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
	to, err := placement.Choose(placement.Inputs{Candidates: n.table.Candidates(app, nil), Taint: row.Taint, Random: n.w.random.Uint64()})
	switch {
	case err != nil || known && !row.Free:
		return nil
	case known:
		return []placement.Command{&placement.Move{App: app, Room: room, Expect: row.Epoch, To: to}}
	}
	return []placement.Command{&placement.Create{App: app, Room: room, Backend: to, Mode: placement.TentativeRow}}
}
