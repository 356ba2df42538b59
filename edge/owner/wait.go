package owner

import (
	"github.com/trunkline-edge/trunkline/wire"
)

// ReportWaits passes each backend's reason to wait to its rooms on this node, and to announce for the other nodes. It repeats
// the call of announce for as long as the backend waits.
func (o *Owner) ReportWaits(announce func(wire.BackendID, wire.WaitReason)) {
	for _, b := range o.backendSet.all() {
		if t := b.tunnel.Load(); t != nil {
			t.forgetFormerRooms()
		}
		reason := b.waitReason()
		changed := b.reportedWait.Swap(uint32(reason)) != uint32(reason)
		if changed {
			b.updateRooms()
		}
		if changed || reason != wire.NotWaiting {
			announce(b.id, reason)
		}
	}
}

// waitReason returns why all rooms of the backend wait.
func (b *backend) waitReason() wire.WaitReason {
	switch t := b.tunnel.Load(); {
	case !b.owner.env.Permit(b.App).Held():
		return wire.WaitNoQuorum
	case t != nil && t.Conn.IsQuiet(), t == nil && b.silentSince.Load() != nil:
		return wire.WaitSilentBackend
	case t == nil:
		return wire.WaitNoBackend
	case t.Conn.IsBlocked():
		return wire.WaitCongested
	}
	return wire.NotWaiting
}

// WaitReason implements room.Path.
func (l localPath) WaitReason() wire.WaitReason {
	if reason := wire.WaitReason(l.hosted.backend.reportedWait.Load()); reason != wire.NotWaiting {
		return reason
	}
	if l.hosted.move != nil {
		return wire.WaitMoving
	}
	return l.hosted.backend.stall(l.hosted.room.ID, l.hosted.epoch).Reason
}
