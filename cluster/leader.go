package cluster

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	checkInterval  = time.Second     // time between checks of leases and voters
	pauseThreshold = 3 * time.Second // a longer gap between checks means that the process was paused
)

// Leader does the work of the Raft leader. It commits proposals, grants and expires leases, chooses the voters and sweeps the table.
// Every node has a Leader, which is idle while another node leads.
type Leader struct {
	cfg      *Config
	log      *slog.Logger
	node     leaderNode
	table    *placement.Table
	replica  func() *consensus.Replica // returns nil until the node has a replica
	proposer *Proposer                 // used for changes that are safe to retry after a leader change

	// holdFreeRowsUntil is the earliest time at which free rows are reassigned. The delay lets backends reclaim their rooms
	// after a recovery.
	holdFreeRowsUntil time.Time

	term     atomic.Uint64 // the last term in which catchUp succeeded
	commits  batcher
	announce chan uint64 // passes the number of a committed batch to tickLoop
	granter  leaseGranter

	serversLock contextMutex         // serializes joins and voter changes, and guards stableSince
	stableSince map[string]time.Time // when each server last became reachable, by server ID

	batchesStarted, batches, commands, commandsRejected, leasesExpired atomic.Uint64
}

// leaderNode is the part of Node that a Leader uses.
type leaderNode interface {
	Load(wire.BackendID) (permille uint32, sessions uint64, ok bool)
	times() Times
	state() *nodeState
	preparePromotion() error
	isPeerDraining(node string) bool
	cancelInvites(context.Context) error
	removeExpiredInvites(ctx context.Context, now time.Time) error
}

// run calls runTerm for each term that this node leads, until ctx ends.
func (l *Leader) run(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := l.replica().LeadershipChanged()
		if term, ok := l.catchUp(ctx); ok {
			l.runTerm(ctx, term)
		} else {
			waitForChange(ctx, changed)
		}
	}
	return ctx.Err()
}

func waitForChange(ctx context.Context, changed <-chan struct{}) {
	select {
	case <-changed:
	case <-time.After(checkInterval):
	case <-ctx.Done():
	}
}

// runTerm runs the leader's tasks until the term ends. Each task has its own goroutine, so a stuck voter change cannot delay
// lease expiry.
func (l *Leader) runTerm(ctx context.Context, term uint64) {
	l.granter.startTerm(l.table.Leases(), l.cfg.Now())
	defer l.granter.endTerm()
	l.log.Info("this node leads the cluster", "term", term)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sweeper := &sweeper{Leader: l, term: term}
	tasks.Go(func() { l.tickLoop(ctx) })
	tasks.Go(func() { l.expireLoop(ctx, term) })
	tasks.Go(func() {
		l.runPeriodically(ctx, checkInterval, slog.LevelWarn, "changing the voters", l.reconcileVoters)
	})
	tasks.Go(func() {
		l.runPeriodically(ctx, l.cfg.SweepInterval, slog.LevelError, "sweeping the table", sweeper.sweep)
	})
	for r := l.replica(); ctx.Err() == nil; {
		changed := r.LeadershipChanged()
		if !r.IsLeader() || r.Term() != term {
			l.log.Info("this node no longer leads the cluster", "term", term)
			return
		}
		waitForChange(ctx, changed)
	}
}

// runPeriodically calls task once per interval until ctx ends. It logs the task's errors at the given level.
func (l *Leader) runPeriodically(ctx context.Context, interval time.Duration, level slog.Level, name string, task func(context.Context) error) {
	for tick := time.Tick(interval); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		if err := task(ctx); err != nil && ctx.Err() == nil {
			l.log.Log(ctx, level, name+" failed; retrying", "err", err)
		}
	}
}

// commitInTerm commits commands only while this node leads the given term. Use it for decisions based on state that only
// this leader has, such as renewal times.
func (l *Leader) commitInTerm(ctx context.Context, term uint64, cmds ...placement.Command) ([]placement.Result, error) {
	p := newProposal(cmds...)
	p.term = term
	responses, err := l.propose(ctx, p)
	if err != nil {
		return nil, err
	}
	if responses[0].Status != statusDone {
		return nil, ErrNoLeader
	}
	return responses[0].Results, nil
}

func (l *Leader) expireLoop(ctx context.Context, term uint64) {
	last := l.cfg.Now()
	l.runPeriodically(ctx, checkInterval, slog.LevelError, "expiring leases", func(ctx context.Context) error {
		now := l.cfg.Now()
		if now.Sub(last) > pauseThreshold { // the process was paused and may have missed renewals
			l.log.Warn("this leader was paused; all leases count as renewed", "for", now.Sub(last))
			l.granter.renewAll(now)
		}
		last = now
		return l.expireLeases(ctx, term, now)
	})
}

// expireLeases ends all overdue leases in one entry.
func (l *Leader) expireLeases(ctx context.Context, term uint64, now time.Time) error {
	limit := l.node.times().ExpireAfter
	overdue := l.granter.markOverdue(l.table.Leases(), now, limit)
	if len(overdue) == 0 {
		return nil
	}
	var cmds []placement.Command
	for _, lease := range overdue {
		cmds = append(cmds, &placement.EndLease{Lease: lease.ID, At: now.Unix()})
	}
	results, err := l.commitInTerm(ctx, term, cmds...)
	for i, r := range results {
		if r.Outcome == placement.Done {
			l.leasesExpired.Add(1)
			l.log.Warn("a node has not renewed its lease in time; the lease has ended",
				"peer", overdue[i].Node, "lease", uint64(overdue[i].ID), "limit", limit)
		}
	}
	return err
}

// handleRenew grants a lease renewal and returns the leader's table index. It first waits for a new commit, which confirms
// that this node is still the leader.
func (l *Leader) handleRenew(ctx context.Context, from nodeport.Peer, req renewRequest) (index uint64, err error) {
	if lease, ok := l.table.Lease(req.Lease); ok && lease.Node != from.NodeID {
		return 0, rpcErrorf(codeDenied, "lease %d does not belong to node %s", lease.ID, from.NodeID)
	}
	if !l.granter.inTerm() {
		return 0, ErrNoLeader
	}
	// A term starts after catchUp, so the table is current here. A removed node keeps its lease until it expires, and must not
	// postpone that by asking again.
	lease, open := l.table.Lease(req.Lease)
	if info, _ := l.table.NodeInfo(lease.Node); !open || info.Revoked || !l.replica().HasServer(req.Server) {
		return 0, ErrLeaseOver
	}
	pending := l.granter.recordRenewal(req, l.cfg.Now())
	if pending == nil {
		return 0, ErrNoLeader
	}
	return l.waitForGrant(ctx, pending, req.Lease)
}

func (l *Leader) waitForGrant(ctx context.Context, pending pendingRenewal, lease wire.LeaseID) (index uint64, err error) {
	select {
	case granted := <-pending:
		if !granted {
			return 0, ErrNoLeader
		}
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if _, ok := l.table.Lease(lease); !ok { // the lease ended between the renewal and the tick
		return 0, ErrLeaseOver
	}
	return l.table.Index(), nil
}

// leaseGranter tracks lease renewals on the leader during one term. A lease's timeout starts when the leader receives a renewal.
type leaseGranter struct {
	mu      sync.Mutex
	leases  map[wire.LeaseID]leaseState // nil between terms
	pending []pendingRenewal
}

type leaseState struct {
	renewedAt    time.Time
	appliedIndex uint64 // the node's table index at its last renewal, or 0 if it has not renewed yet
	overdue      bool   // the leader is ending the lease and rejects its renewals
}

// A pendingRenewal delivers the result of a lease renewal: true if granted, false if rejected.
type pendingRenewal chan bool

func resolveRenewals(pending []pendingRenewal, granted bool) {
	for _, r := range pending {
		r <- granted
	}
}

// startTerm treats every open lease as just renewed, because a new leader has no record of earlier renewals.
func (g *leaseGranter) startTerm(open []placement.Lease, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leases = map[wire.LeaseID]leaseState{}
	for _, lease := range open {
		g.leases[lease.ID] = leaseState{renewedAt: now}
	}
}

func (g *leaseGranter) inTerm() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.leases != nil
}

func (g *leaseGranter) endTerm() {
	g.mu.Lock()
	defer g.mu.Unlock()
	resolveRenewals(g.pending, false)
	g.leases, g.pending = nil, nil
}

// renewAll treats every lease as just renewed. Overdue leases stay overdue, because their EndLease command may already be
// committed.
func (g *leaseGranter) renewAll(now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, state := range g.leases {
		state.renewedAt = now
		g.leases[id] = state
	}
}

// recordRenewal restarts the lease's timeout and queues the renewal until the next tick. It returns nil if this node is not
// the leader or the lease is overdue.
func (g *leaseGranter) recordRenewal(req renewRequest, now time.Time) pendingRenewal {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leases == nil || g.leases[req.Lease].overdue {
		return nil
	}
	g.leases[req.Lease] = leaseState{renewedAt: now, appliedIndex: req.Applied}
	r := make(pendingRenewal, 1)
	g.pending = append(g.pending, r)
	return r
}

// takePending removes and returns the pending renewals. The caller grants them once it has committed another log entry.
func (g *leaseGranter) takePending() []pendingRenewal {
	g.mu.Lock()
	defer g.mu.Unlock()
	pending := g.pending
	g.pending = nil
	return pending
}

// markOverdue marks and returns the open leases that were not renewed within limit. It drops the state of ended leases.
func (g *leaseGranter) markOverdue(open []placement.Lease, now time.Time, limit time.Duration) (overdue []placement.Lease) {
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
		if state.overdue || now.Sub(state.renewedAt) >= limit {
			state.overdue = true
			overdue = append(overdue, lease)
		}
		states[lease.ID] = state
	}
	g.leases = states
	return overdue
}

// sinceRenewal returns the time since the last renewal of a lease. known reports whether g tracks the lease. Only the leader
// tracks leases.
func (g *leaseGranter) sinceRenewal(lease wire.LeaseID, now time.Time) (_ time.Duration, known bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	state, known := g.leases[lease]
	return now.Sub(state.renewedAt), known
}

// lag returns how many entries the lease's node is behind index, as of its last renewal. It returns -1 if the node has not
// renewed in this term.
func (g *leaseGranter) lag(lease wire.LeaseID, index uint64) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	applied := g.leases[lease].appliedIndex
	if applied == 0 {
		return -1
	}
	return int64(index - min(applied, index))
}
