package bridge

import "github.com/trunkline-edge/trunkline/wire"

// This file holds a room's messages on the clients' nodes while the room moves. Pause cannot do that, because the backend's
// next acknowledgement ends a pause.

// Hold implements owner.Audience.
func (rr *remoteRoom) Hold() <-chan struct{} {
	held := make(chan struct{})
	rr.mu.Lock()
	defer rr.mu.Unlock()
	if rr.closed.Load() {
		close(held)
		return held
	}
	rr.holds = append(rr.holds, held)
	rr.in.far.HoldRoom(rr.id, rr.epoch)
	rr.in.flushSoon()
	return held
}

// Resume implements owner.Audience.
func (rr *remoteRoom) Resume() {
	rr.in.far.ResumeRoom(rr.id, rr.epoch)
	rr.in.flushSoon()
}

// RoomStore handles the peer's confirmation of a hold, once the room's earlier messages have been forwarded.
func (in *Inbound) RoomStore(id wire.RoomID, epoch wire.Epoch) {
	in.mu.Lock()
	rr := in.rooms[id]
	in.mu.Unlock()
	if rr != nil && rr.epoch == epoch {
		rr.handleOrEnqueue(request{kind: requestHeld})
	}
}

// confirmHolds completes the oldest call of Hold, or all calls if the room is closed.
func (rr *remoteRoom) confirmHolds() {
	rr.mu.Lock()
	defer rr.mu.Unlock()
	for more := true; more && len(rr.holds) > 0; more = rr.closed.Load() {
		close(rr.holds[0])
		rr.holds = rr.holds[1:]
	}
}

// RoomStore holds the messages of a room's clients, and confirms the hold after the last forwarded message.
func (out *Outbound) RoomStore(id wire.RoomID, epoch wire.Epoch) {
	out.updateRoute(id, epoch, func(rt *route) {
		rt.held = true
		rt.downlink.Store()
	})
}

func (out *Outbound) resumeRoom(id wire.RoomID, epoch wire.Epoch) {
	out.updateRoute(id, epoch, func(rt *route) {
		rt.held = false
		rt.room.WakeReaders()
	})
}

// updateRoute calls change inside Room.Update, if the room has an open route at this epoch.
func (out *Outbound) updateRoute(id wire.RoomID, epoch wire.Epoch, change func(rt *route)) {
	if rt := out.route(id); rt != nil && rt.row.Epoch == epoch {
		rt.room.Update(func() {
			if !rt.closed.Load() {
				change(rt)
			}
		})
	}
}
