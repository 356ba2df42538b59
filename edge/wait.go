package edge

import (
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// Wait returns why a room stands still, as far as this node knows. detail is the backend's own explanation, or empty.
func (r *Router) Wait(app wire.AppID, id wire.RoomID) (reason wire.WaitReason, detail string) {
	key := room.Key{App: app, ID: id}
	if stall := r.owner.Stall(key); stall.Reason != wire.NotWaiting {
		return stall.Reason, stall.Detail
	}
	return r.rooms.Find(key).ToldWait(), ""
}
