package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/trunkline-edge/trunkline/internal/sleep"
)

// sinceRenewal returns the time since this node sent its newest granted renewal. It is at most Times.Lease, which means that
// the node has no lease.
func (k *leaseKeeper) sinceRenewal() time.Duration {
	h := k.holder
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.Held() {
		return k.state.times().Lease
	}
	return min(h.Now().Sub(h.sentAt), k.state.times().Lease)
}

// logLapses logs each expiry of the node's lease with its cause, and the renewal that ends it.
func (k *leaseKeeper) logLapses(ctx context.Context) error {
	for sleep.For(ctx, max(k.holder.Left(), retryInterval)) {
		if k.holder.Held() || k.holder.hasResigned() {
			continue
		}
		expired := time.Now()
		except := ""
		if k.table.AnyAppServesWithoutQuorum() {
			except = ", except those of apps with --without-quorum serve"
		}
		k.log.Error("this node's lease has expired, so it passes no messages until a leader renews it"+except, "cause", k.describeLapse())
		if k.holder.Wait(ctx.Done()) {
			leader, _ := k.roster.leader()
			k.log.Info("this node's lease is renewed, and it passes messages again", "after", time.Since(expired).Round(time.Millisecond), "leader", leader)
		}
	}
	return ctx.Err()
}

// describeLapse explains to an operator why the node's renewals fail.
func (k *leaseKeeper) describeLapse() string {
	leader, known := k.roster.leader()
	switch err := k.holder.lastFailure(); {
	case err == nil:
		return "this process was paused or had no CPU time"
	case !known:
		return "no leader: the cluster has lost its quorum, or this node is cut off from it"
	case leader == k.roster.self:
		return "this node leads, but no majority of the voters confirms that"
	case errors.Is(err, ErrNoLeader):
		return "the leader " + leader + " is unreachable or has no quorum"
	default:
		return "renewal at the leader " + leader + ": " + describeCallError(err)
	}
}
