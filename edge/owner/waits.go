package owner

import (
	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// A waitReporter reports why the rooms of this node's backends wait. A reason either applies to the whole backend, or is one room's stall.
// Its fields are constant.
type waitReporter struct {
	env      *env.Env
	rooms    *room.Registry
	backends *backendSet
}

// ReportWaits checks for each backend whether all its rooms wait and why, and drops the stalls of its former rooms. If the reason has
// changed, it updates the backend's rooms on this node. It calls announce, which tells the other nodes, if the reason has changed or the
// rooms still wait.
func (w *waitReporter) ReportWaits(announce func(wire.BackendID, wire.WaitReason)) {
	for _, b := range w.backends.all() {
		if t := b.tunnel.Load(); t != nil {
			t.stalls.forgetFormerRooms()
		}

		reason := w.reasonOf(b)
		previous := wire.WaitReason(b.reportedWait.Swap(uint32(reason)))
		if reason != previous {
			b.updateRooms()
		}
		if reason != previous || reason != wire.NotWaiting {
			announce(b.id, reason)
		}
	}
}

// reasonOf returns why all rooms of the backend wait: the node lacks a quorum, or the backend is silent, has no tunnel or is congested.
// Otherwise it returns wire.NotWaiting.
func (w *waitReporter) reasonOf(b *backend) wire.WaitReason {
	switch t := b.tunnel.Load(); {
	case !w.env.Permit(b.App).Held():
		return wire.WaitNoQuorum
	case t != nil && (t.Conn.IsQuiet() || t.blocking.get() != nil), t == nil && b.silentSince.Load() != nil:
		return wire.WaitSilentBackend
	case t == nil:
		return wire.WaitNoBackend
	case t.Conn.IsBlocked():
		return wire.WaitCongested
	}
	return wire.NotWaiting
}

// IsResponsive reports whether a backend is attached to this node, and is neither silent nor blocked.
func (w *waitReporter) IsResponsive(id wire.BackendID) bool {
	b := w.backends.find(id)
	return b != nil && w.reasonOf(b) == wire.NotWaiting
}

// Stalls returns the stalls that a backend has reported for its rooms, or nil if the backend has no tunnel to this node.
func (w *waitReporter) Stalls(id wire.BackendID) map[wire.RoomID]room.Stall {
	t := w.backends.Tunnel(id)
	if t == nil {
		return nil
	}
	return t.stalls.rooms.All()
}

// Stall returns why a room is stalled, if its backend is attached to this node. A reason that applies to the whole backend takes
// precedence, because the backend's last report may then be outdated. The exception is the room that blocks the backend.
func (w *waitReporter) Stall(key room.Key) room.Stall {
	row := w.rooms.Row(key)
	b := w.backends.find(row.Backend)
	if b == nil || row.Node != w.env.Node {
		return room.Stall{}
	}
	if report := b.blockingReport(); report != nil && report.Room == key.ID {
		return room.Stall{Epoch: report.epoch, Reason: wire.WaitSlowHandler, Detail: report.Function}
	}
	if reason := wire.WaitReason(b.reportedWait.Load()); reason != wire.NotWaiting {
		return room.Stall{Reason: reason}
	}
	return b.stall(key.ID, row.Epoch)
}

func (b *backend) blockingReport() *blockingReport {
	if t := b.tunnel.Load(); t != nil {
		return t.blocking.get()
	}
	return nil
}

func (b *backend) stall(id wire.RoomID, epoch wire.Epoch) room.Stall {
	if t := b.tunnel.Load(); t != nil {
		return t.stalls.rooms.Get(id, epoch)
	}
	return room.Stall{}
}

// stallReports keeps a backend's reports of stalled rooms. The reports end with their tunnel, and the backend repeats them on the next
// tunnel. It is safe for concurrent use.
type stallReports struct {
	conn  *backendConn // constant
	rooms room.Stalls  // only rooms that were assigned to the backend at their report, which bounds the memory
}

// set records a backend's report that a room has stalled or recovered, and returns whether that changed the room's stall. It ignores a
// room that the backend does not have.
func (s *stallReports) set(id wire.RoomID, stall room.Stall) (changed bool) {
	if !s.conn.isAssigned(id, stall.Epoch) {
		return false
	}
	return s.rooms.Set(id, stall)
}

func (s *stallReports) forgetFormerRooms() {
	s.rooms.Expire(func(id wire.RoomID, stall room.Stall) bool { return !s.conn.isAssigned(id, stall.Epoch) })
}
