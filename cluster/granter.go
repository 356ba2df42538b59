package cluster

import (
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// pauseThreshold is the gap between two checks of the leases above which the process counts as paused.
const pauseThreshold = 3 * time.Second

// LeaseGranter tracks the renewals of node leases on the leader during one term, and finds the leases that are overdue. A lease's timeout
// starts when the leader receives a renewal. LeaseGranter uses no clock and no goroutine, so that test/simulation can run it.
type LeaseGranter struct {
	mu      sync.Mutex
	leases  map[wire.LeaseID]leaseState // nil between terms
	term    uint64
	began   time.Time     // the start of the term
	overlap time.Duration // the latest possible renewal of the inherited leases was this long before began
	checked time.Time     // the last call of AllowForPause, or the start of the term
}

type leaseState struct {
	renewedAt    time.Time
	appliedIndex uint64 // the node's table index at its last renewal, or 0 if it has not renewed yet
	overdue      bool   // the leader is ending the lease and rejects its renewals
	inherited    bool   // renewedAt is the start of the term
}

// AnswerRenewal returns the leader's table index, which grants a recorded renewal of a lease, or ErrLeaseOver if the lease has ended.
// It returns ErrNoLeader unless the voters have confirmed the leadership since the renewal arrived. That confirmation ensures that
// every later leader starts its term after the arrival.
func AnswerRenewal(table *placement.Table, lease wire.LeaseID, confirmed bool) (index uint64, err error) {
	if !confirmed {
		return 0, ErrNoLeader
	}
	if _, ok := table.Lease(lease); !ok { // the lease ended between the renewal and the confirmation
		return 0, ErrLeaseOver
	}
	return table.Index(), nil
}

// StartTerm discards the state of any earlier term, and makes g accept renewals in the given one. It treats every open lease as just
// renewed, because a new leader has no record of earlier renewals.
func (g *LeaseGranter) StartTerm(term uint64, open []placement.Lease, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leases = map[wire.LeaseID]leaseState{}
	g.term = term
	g.began = now
	g.overlap = 0
	g.checked = now
	for _, lease := range open {
		g.leases[lease.ID] = leaseState{renewedAt: now, inherited: true}
	}
}

// CountFrom makes the leases that were not renewed in this term expire earlier: their timeout starts at lastContact, not at the term's
// start. No earlier leader has received a renewal after lastContact and granted it. The start moves back by at most limit, so that each
// node has time to find this leader after an outage. CountFrom does nothing unless term is g's latest term.
func (g *LeaseGranter) CountFrom(term uint64, lastContact time.Time, limit time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if term == g.term {
		g.overlap = min(max(g.began.Sub(lastContact), 0), limit)
	}
}

func (g *LeaseGranter) inTerm() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.leases != nil
}

// EndTerm discards the state of all leases, which makes g reject renewals until the next StartTerm.
func (g *LeaseGranter) EndTerm() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leases = nil
}

// AllowForPause must precede each check of the leases. If more than pauseThreshold has passed since its last call, the process was
// paused and may have missed renewals, so it treats every lease as just renewed and returns the length of the pause. Otherwise it
// returns 0. Overdue leases stay overdue, because their EndLease command may already be committed.
func (g *LeaseGranter) AllowForPause(now time.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()

	pause := now.Sub(g.checked)
	g.checked = now
	if pause <= pauseThreshold {
		return 0
	}

	for id, state := range g.leases {
		state.renewedAt = now
		state.inherited = false
		g.leases[id] = state
	}
	return pause
}

// Renew restarts the timeout of a node's lease, and records up to which index the node has applied the log. It returns the term that
// the voters must confirm before the renewal is granted. It returns ErrLeaseOver if the lease has ended or the node was revoked or
// removed (hasReplica is false), and ErrNoLeader if the node should retry.
func (g *LeaseGranter) Renew(table *placement.Table, id wire.LeaseID, applied uint64, hasReplica bool, now time.Time) (term uint64, err error) {
	if !g.inTerm() {
		return 0, ErrNoLeader
	}

	// Refuse the renewal if the table, which is current since the term's start, shows an ended lease or a revoked node. Refuse a removed
	// node too: it keeps its lease until that expires, and must not postpone the expiry by asking again.
	lease, open := table.Lease(id)
	if info, _ := table.NodeInfo(lease.Node); !open || info.Revoked || !hasReplica {
		return 0, ErrLeaseOver
	}
	return g.recordRenewal(renewRequest{Lease: id, Applied: applied}, now)
}

// recordRenewal restarts the lease's timeout, stores the log index that its node has applied, and returns the current term. It returns
// ErrNoLeader if this node is not the leader, or MarkOverdue has already marked the lease as overdue.
func (g *LeaseGranter) recordRenewal(req renewRequest, now time.Time) (term uint64, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leases == nil || g.leases[req.Lease].overdue {
		return 0, ErrNoLeader
	}
	g.leases[req.Lease] = leaseState{renewedAt: now, appliedIndex: req.Applied}
	return g.term, nil
}

// MarkOverdue returns the open leases that were not renewed within limit, and marks them so that their later renewals are rejected. It
// starts the timeout of leases that are new to g, and drops the state of ended leases.
func (g *LeaseGranter) MarkOverdue(open []placement.Lease, now time.Time, limit time.Duration) (overdue []placement.Lease) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leases == nil {
		return nil
	}

	states := make(map[wire.LeaseID]leaseState, len(open))
	for _, lease := range open {
		state, known := g.leases[lease.ID]
		if !known {
			state.renewedAt = now
		}
		age := now.Sub(state.renewedAt)
		if state.inherited {
			// The lease was last renewed by an earlier leader, at least g.overlap before this term began, so that time counts too.
			age += g.overlap
		}
		if state.overdue || age >= limit {
			state.overdue = true
			overdue = append(overdue, lease)
		}
		states[lease.ID] = state
	}

	g.leases = states
	return overdue
}

// sinceRenewal returns the time since a lease's timeout last started: at a renewal, or when g began to track it or allowed for a pause.
// known reports whether g tracks the lease. Only the leader tracks leases.
func (g *LeaseGranter) sinceRenewal(lease wire.LeaseID, now time.Time) (_ time.Duration, known bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	state, known := g.leases[lease]
	return now.Sub(state.renewedAt), known
}

// lag returns how many entries the lease's node is behind index, as of its last renewal. It returns -1 if the node has not
// renewed in this term.
func (g *LeaseGranter) lag(lease wire.LeaseID, index uint64) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	applied := g.leases[lease].appliedIndex
	if applied == 0 {
		return -1
	}
	return int64(index - min(applied, index))
}
