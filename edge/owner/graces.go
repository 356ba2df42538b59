package owner

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/crashes"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// outageGrace extends the grace period after this node had no lease. Backends leave such a node, and back off while no node
// accepts them.
const outageGrace = 10 * time.Second

// A graceKeeper runs the grace period of each backend that has lost its tunnel to this node, and marks the backend as gone when the
// period ends. It is safe for concurrent use.
type graceKeeper struct {
	// These fields are constant.
	env           *env.Env
	deps          *Deps
	backends      *backendSet
	replacements  *replacementSearch
	crashLog      *crashes.Log
	isRegistering func(Process) bool // reports whether a registration of the process is being committed

	withoutLeaseAt atomic.Pointer[time.Time] // the last Sweep at which this node had no lease, or nil
}

// tunnelEnded starts the grace period of t's backend, or marks the backend as gone if it will not return or has lost its rooms. It does
// nothing if the backend has registered again, and starts no grace period while the node stops.
func (g *graceKeeper) tunnelEnded(ctx context.Context, t *Tunnel, lostRooms bool) {
	b := t.backend
	if g.env.Stopped() || !b.isCurrent(t.Gen) {
		return
	}

	switch {
	case b.shuttingDown.Load() || !t.named: // the backend will not reconnect under this name
		g.markGone(ctx, b, t.Gen)
	case lostRooms: // the backend has no rooms left for a grace period to preserve
		g.markGone(ctx, b, t.Gen)
	case !g.env.Stopping.Load(): // a stopping node keeps the rooms assigned, so the backend can resume them after the restart
		g.startGrace(b, t.Gen, t.CurrentGrace(), t)
	}
}

// startGrace starts a goroutine that waits for a leader and then for grace, and marks the backend as gone unless it has started to register
// again. The wait is longer just after this node had no lease, and while a silent backend has no replacement. It is shorter if the
// backend was silent, and is skipped if its process has exited. last is the tunnel that has just ended, or nil.
func (g *graceKeeper) startGrace(b *backend, gen wire.Gen, grace time.Duration, last *Tunnel) {
	// Note how many tunnels have ended, so that this grace period has no effect if another one ends. The period can start just before a
	// registered tunnel attaches, and the lease from that tunnel would outlast it.
	ended := b.endedTunnels.Load()
	b.runningGraces.Add(1)
	g.env.Go(func(ctx context.Context) {
		defer b.runningGraces.Add(-1)

		began := time.Now()
		expired, elapsed := false, time.Duration(0)
		if last != nil {
			elapsed = min(last.Conn.AbandonedFor(), grace)
			expired = awaitExit(ctx, last, grace/4-elapsed)
		}
		if !expired {
			expired = g.awaitExpiry(ctx, b, gen, grace, elapsed+time.Since(began))
		}

		// After a short wait, the rooms could reach a peer before the report of the crash does, and crash a further backend there.
		if left := grace - time.Since(began); expired && left > 0 && g.crashLog.MayAffectLoads(b.App, time.Now()) {
			g.deps.Remote.AwaitCrashReceipts(ctx, left, TunnelID{b.id, gen})
		}
		if expired && b.isCurrent(gen) && g.isDisconnected(b) && b.endedTunnels.Load() == ended {
			g.markGone(ctx, b, gen)
		}
	})
}

// awaitExit reports whether the process of an ended tunnel exits within the timeout. Its sockets close just before it has exited.
func awaitExit(ctx context.Context, t *Tunnel, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	hasExited := t.Conn.AwaitExit(ctx)
	if hasExited {
		t.logger().Info("a backend's process has exited, so it gets no grace period")
	}
	return hasExited
}

// awaitExpiry waits out a grace period, of which elapsed has already passed. It returns false if the cluster has no leader, or ctx ends.
func (g *graceKeeper) awaitExpiry(ctx context.Context, b *backend, gen wire.Gen, grace, elapsed time.Duration) bool {
	// Start the grace period only once the cluster has a leader, because the backend cannot register before then.
	asked := time.Now()
	if err := g.env.Placer.Barrier(ctx); err != nil {
		g.env.ReportProposal("start grace", b.App, err, "backend", uint64(b.id))
		return false
	}

	end := time.Now().Add(grace + g.afterOutage(time.Now()))
	g.replacements.await(ctx, b, gen)
	// If the leader or the replacement was slow to respond, the same fault may have kept the backend from reconnecting.
	if time.Since(asked) < grace/4 {
		end = end.Add(-elapsed)
	}
	return chans.Sleep(ctx, time.Until(end))
}

// noteOutage records that this node has no lease, which lengthens the grace periods that start within outageGrace.
func (g *graceKeeper) noteOutage(now time.Time) { g.withoutLeaseAt.Store(&now) }

// afterOutage returns the time to add to a grace period: what is left of outageGrace since this node last had no lease.
func (g *graceKeeper) afterOutage(now time.Time) time.Duration {
	if at := g.withoutLeaseAt.Load(); at != nil {
		return max(outageGrace-now.Sub(*at), 0)
	}
	return 0
}

func (g *graceKeeper) isDisconnected(b *backend) bool {
	return b.tunnel.Load() == nil && !g.isRegistering(b.Process)
}

// markGone proposes to mark the backend as gone in the table, which frees its rooms to move to other backends, and counts the outcome. It
// logs a failure, unless the backend has registered again.
func (g *graceKeeper) markGone(ctx context.Context, b *backend, gen wire.Gen) {
	err := g.env.Placer.EndBackend(ctx, b.id, gen, b.endReason())
	if err == nil {
		g.env.Stats.BackendsGone.Add(1)
		return
	}

	hasRegisteredAgain := errors.Is(err, placement.ErrStale)
	if !hasRegisteredAgain && ctx.Err() == nil {
		g.env.Stats.ProposalsFailed.Add(1)
		b.logger().Error("marking a backend as gone failed; retrying", "err", err)
	}
}

// StartGracesAfterRestart starts a grace period for each backend that was attached before this node restarted. If the node
// has peers, it skips backends attached under another lease, because they expire with that lease.
func (g *graceKeeper) StartGracesAfterRestart(entries []placement.Backend) {
	alone := g.deps.Remote.IsOnlyNode()
	for _, entry := range entries {
		if !alone && entry.Node != g.env.Node {
			continue
		}
		b := g.backends.findOrAdd(entry.ID)
		if b != nil {
			g.startGrace(b, entry.Gen, b.Grace, nil)
		}
	}
}

// startMissing starts a grace period, one second longer than usual, for each detached backend of this node that has none running. A failed
// commit can leave a backend without one, and its rooms would then never move. It does nothing while the node stops.
func (g *graceKeeper) startMissing() {
	if g.env.Stopping.Load() {
		return
	}
	for _, id := range g.env.Table.BackendsAt(g.env.Node) {
		b := g.backends.findOrAdd(id)
		if b == nil || !g.isDisconnected(b) || b.runningGraces.Load() > 0 {
			continue
		}
		if entry, ok := g.env.LiveBackend(id); ok && entry.Node == g.env.Node {
			g.startGrace(b, entry.Gen, b.Grace+time.Second, nil) // the extra second gives a newly registered tunnel time to attach
		}
	}
}
