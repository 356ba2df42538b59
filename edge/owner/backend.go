package owner

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// backend holds the state of a backend that has attached to this node. The state persists across tunnels until the table
// marks the backend as gone.
type backend struct {
	Process
	Traits
	protocol      Protocol
	owner         *Owner
	id            wire.BackendID
	tunnel        atomic.Pointer[Tunnel] // nil while the backend is detached
	runningGraces atomic.Int32
	endedTunnels  atomic.Uint32
	reportedWait  atomic.Uint32 // the wire.WaitReason at the last call of ReportWaits
	shuttingDown  atomic.Bool   // the backend has announced its shutdown
	// silentSince is when the node closed the last tunnel, because the backend stopped sending or reading. It is nil if that
	// tunnel ended otherwise.
	silentSince atomic.Pointer[time.Time]

	departed env.Expiring[room.Sender, room.InFlight] // see noteDeparture

	mu    sync.Mutex
	rooms map[wire.RoomID]*HostedRoom
}

func (b *backend) allRooms() []*HostedRoom {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Values(b.rooms))
}

func (b *backend) updateRooms() {
	for _, h := range b.allRooms() {
		h.room.Update(nil)
	}
}

func (b *backend) logger() *slog.Logger { return backendLogger(b.owner.env.Log, b.Process, b.id) }

// isCurrent reports whether gen is the backend's latest generation in the table.
func (b *backend) isCurrent(gen wire.Gen) bool {
	entry, ok := b.owner.env.LiveBackend(b.id)
	return ok && entry.Gen == gen
}

// attach makes t the backend's tunnel. It returns false if a newer tunnel has registered or the backend is gone.
func (b *backend) attach(ctx context.Context, t *Tunnel) bool {
	b.owner.Leaves.queueOn(t, nil) // must precede reopening the sessions, or a leave could follow the user's new join
	for !b.tunnel.CompareAndSwap(nil, t) {
		if old := b.tunnel.Load(); old != nil && (old.Gen > t.Gen || !old.closeForTakeover(ctx)) {
			return false
		}
	}
	b.shuttingDown.Store(false)
	if !b.isCurrent(t.Gen) { // check after the swap, because an earlier Reconcile call could not see t
		return false
	}
	b.updateRooms()
	b.owner.env.BackendChanged(b.App, b.id)
	t.driver.Attached()
	return true
}

// detach pauses the backend's rooms after tunnel t has ended. It starts the grace period if the backend may reconnect.
func (b *backend) detach(ctx context.Context, t *Tunnel, reason string) {
	e := b.owner.env
	e.CallWithRecover(t.Flush)
	lostRooms := t.driver.Ended(reason)
	if b.silentSince.Store(nil); reason == tunnel.ReasonIdle || reason == tunnel.ReasonStalled {
		b.silentSince.Store(new(time.Now()))
	}
	b.endedTunnels.Add(1)
	b.tunnel.CompareAndSwap(t, nil)
	b.updateRooms()
	close(t.ended)
	e.BackendChanged(b.App, b.id)
	e.Stats.TunnelsEnded.Add(reason, 1)
	b.logger().Info("backend detached", "gen", uint32(t.Gen), "reason", reason, "goodbye", b.shuttingDown.Load())
	switch {
	case e.Stopped() || !b.isCurrent(t.Gen):
	case b.shuttingDown.Load() || !t.named: // the backend will not reconnect under this name
		b.markGone(ctx, t.Gen)
	case lostRooms: // nothing is left that a grace period could keep
		b.markGone(ctx, t.Gen)
	case !e.Stopping.Load(): // a stopping node keeps the rooms assigned, so the backend can resume them after the restart
		b.startGrace(t.Gen, t.CurrentGrace())
	}
}

// graceFor returns the grace period of a tunnel. A backend can only shorten it. The table does not record that, so a grace
// period that starts without a tunnel has the full length.
func (b *backend) graceFor(asked time.Duration) time.Duration {
	if asked == 0 {
		return b.Grace
	}
	return min(asked, b.Grace)
}

// startGrace marks the backend as gone after grace, unless the backend has started to register again. A silent backend may
// keep its rooms for longer; see awaitReplacement.
func (b *backend) startGrace(gen wire.Gen, grace time.Duration) {
	e := b.owner.env
	// A grace period can start just before a registered tunnel attaches. It must not count for the end of that tunnel, because
	// the lease from the tunnel would outlast it.
	ended := b.endedTunnels.Load()
	b.runningGraces.Add(1)
	e.Go(func(ctx context.Context) {
		defer b.runningGraces.Add(-1)
		// Start the grace period only once the cluster has a leader, because the backend cannot register before then.
		if err := e.Placer.Barrier(ctx); err != nil {
			e.ReportProposal("start grace", b.App, err, "backend", uint64(b.id))
			return
		}
		end := time.Now().Add(grace + b.owner.graceAfterOutage())
		b.awaitReplacement(ctx, gen)
		if chans.Sleep(ctx, time.Until(end)) && b.isCurrent(gen) && b.isDisconnected() && b.endedTunnels.Load() == ended {
			b.markGone(ctx, gen)
		}
	})
}

// outageGrace extends the grace period after this node had no lease. Backends leave such a node, and back off while no node
// accepts them.
const outageGrace = 10 * time.Second

// graceAfterOutage returns the part of outageGrace that has yet to pass.
func (o *Owner) graceAfterOutage() time.Duration {
	if at := o.withoutLeaseAt.Load(); at != nil {
		return max(outageGrace-time.Since(*at), 0)
	}
	return 0
}

func (b *backend) isDisconnected() bool {
	return b.tunnel.Load() == nil && !b.owner.registrar.isRegistering(b.Process)
}

// markGone marks the backend as gone in the table, which frees its rooms to move to other backends.
func (b *backend) markGone(ctx context.Context, gen wire.Gen) {
	e := b.owner.env
	switch err := e.Placer.EndBackend(ctx, b.id, gen, b.endReason()); {
	case err == nil:
		e.Stats.BackendsGone.Add(1)
	case errors.Is(err, placement.ErrStale): // the backend has just registered again
	case ctx.Err() == nil:
		e.Stats.ProposalsFailed.Add(1)
		b.logger().Error("marking a backend as gone failed; retrying", "err", err)
	}
}

func (b *backend) endReason() placement.EndReason {
	switch {
	case b.shuttingDown.Load():
		return placement.EndShutdown
	case b.silentSince.Load() != nil:
		return placement.EndSilent
	}
	return placement.EndDisconnected
}

// StartGracesAfterRestart starts a grace period for each backend that was attached before this node restarted. If the node
// has peers, it skips backends attached under another lease, because they expire with that lease.
func (o *Owner) StartGracesAfterRestart(entries []placement.Backend) {
	alone := o.Remote.IsOnlyNode()
	for _, entry := range entries {
		if !alone && entry.Node != o.env.Node {
			continue
		}
		if b := o.findOrAdd(entry.ID); b != nil {
			b.startGrace(entry.Gen, b.Grace)
		}
	}
}

// startMissingGraces ensures that every detached backend has a grace period running. A failed commit can leave a backend
// without a grace period, and its rooms would then never move.
func (o *Owner) startMissingGraces() {
	if o.env.Stopping.Load() {
		return
	}
	for _, id := range o.env.Table.BackendsAt(o.env.Node) {
		b := o.findOrAdd(id)
		if b == nil || !b.isDisconnected() || b.runningGraces.Load() > 0 {
			continue
		}
		if entry, ok := o.env.LiveBackend(id); ok && entry.Node == o.env.Node {
			b.startGrace(entry.Gen, b.Grace+time.Second) // the extra second gives a newly registered tunnel time to attach
		}
	}
}
