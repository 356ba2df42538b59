package cluster

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// renewalWatch transfers the leadership if most voters answer Raft's heartbeats, but cannot renew their leases. A lossy network may
// deliver only the small heartbeats, and a firewall may block connections in one direction. Raft sees no fault then, and all nodes but
// the leader would stop.
type renewalWatch struct {
	replica  func() *consensus.Replica
	transfer func(context.Context) error
	times    func() Times
	now      func() time.Time
	log      *slog.Logger

	mu    sync.Mutex
	began time.Time // the start of the term
	// renewedAt has each node's last granted renewal, as the node itself has reported it. It omits the nodes whose lease was never renewed
	// in this term, so that a cluster that is too busy for any leader does not keep changing leaders. It is nil before the first term.
	renewedAt map[string]time.Time
}

// record stores when a node's lease was last renewed, according to the age in the node's renewal request. It ignores a node without a
// lease, and a renewal from before this term.
func (w *renewalWatch) record(node string, req renewRequest) {
	age := time.Duration(req.AgeMillis) * time.Millisecond
	if age >= req.lease() { // a node without a lease reports this age, even if it was never renewed
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.now().Add(-age)
	if w.renewedAt != nil && at.After(w.began) && at.After(w.renewedAt[node]) {
		w.renewedAt[node] = at
	}
}

// run transfers the leadership whenever most voters are late with their renewals, until the term's ctx ends.
func (w *renewalWatch) run(ctx context.Context) {
	w.startTerm()
	for chans.Sleep(ctx, leaseCheckInterval) {
		if !w.mostVotersAreLate() {
			continue
		}

		w.log.Warn("most voters cannot renew their leases at this leader; transferring leadership")
		err := w.transfer(ctx)
		if err != nil && ctx.Err() == nil {
			w.log.Warn("leadership transfer failed", "err", err)
		}
		chans.Sleep(ctx, checkInterval) // a transfer blocks proposals
	}
}

func (w *renewalWatch) startTerm() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.began = w.now()
	w.renewedAt = map[string]time.Time{}
}

// mostVotersAreLate reports whether a majority of the voters are live followers whose last renewal in this term is Times.HandOver old or
// older. A follower counts as live for Times.Lease after its last answer to Raft, because packet loss also silences heartbeats for seconds.
func (w *renewalWatch) mostVotersAreLate() bool {
	r := w.replica()
	times := w.times()
	now := w.now()
	leader, _ := r.Leader()

	w.mu.Lock()
	defer w.mu.Unlock()
	voters, late := 0, 0
	for _, s := range r.Servers() {
		if !s.Voter {
			continue
		}
		voters++
		at, wasRenewed := w.renewedAt[nodeOf(s.ID)]
		isLiveFollower := s.ID != leader && r.AckedSince(s.ID, now.Add(-times.Lease))
		if isLiveFollower && wasRenewed && now.Sub(at) >= times.HandOver {
			late++
		}
	}
	return late > voters/2
}
