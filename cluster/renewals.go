package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/trunkline-edge/trunkline/internal/sleep"
)

// SinceRenewal returns the time since this node sent its newest granted renewal. It is at most Times.Lease, which means that
// the node has no lease.
func (n *Node) SinceRenewal() time.Duration {
	h := &n.holder
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.Held() {
		return n.times().Lease
	}
	return min(h.Now().Sub(h.sentAt), n.times().Lease)
}

// logLapses logs each expiry of the node's lease with its cause, and the renewal that ends it.
func (n *Node) logLapses(ctx context.Context) error {
	if err := n.WaitJoined(ctx); err != nil {
		return err
	}
	for sleep.For(ctx, max(n.holder.Left(), retryInterval)) {
		if n.holder.Held() || n.holder.hasResigned() {
			continue
		}
		expired := time.Now()
		except := ""
		if n.table.AnyAppServesWithoutQuorum() {
			except = ", except those of apps with --without-quorum serve"
		}
		n.log.Error("this node's lease has expired, so it passes no messages until a leader renews it"+except, "cause", n.describeLapse())
		if n.holder.Wait(ctx.Done()) {
			leader, _ := n.Leader()
			n.log.Info("this node's lease is renewed, and it passes messages again", "after", time.Since(expired).Round(time.Millisecond), "leader", leader)
		}
	}
	return ctx.Err()
}

// describeLapse explains to an operator why the node's renewals fail.
func (n *Node) describeLapse() string {
	leader, known := n.Leader()
	switch err := n.holder.lastFailure(); {
	case err == nil:
		return "this process was paused or had no CPU time"
	case !known:
		return "no leader: the cluster has lost its quorum, or this node is cut off from it"
	case leader == n.cfg.NodeID:
		return "this node leads, but no majority of the voters confirms that"
	case errors.Is(err, ErrNoLeader):
		return "the leader " + leader + " is unreachable or has no quorum"
	default:
		return "renewal at the leader " + leader + ": " + describeCallError(err)
	}
}
