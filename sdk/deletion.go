package sdk

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// deletedReason accompanies wire.CodeRoomNotFound for the clients of a deleted room.
const deletedReason = "Room deleted"

// arrivalTime is how long after a room's load its players may still be arriving from other nodes. A deleted room looks for them every
// arrivalCheck.
const arrivalTime, arrivalCheck = time.Second, 20 * time.Millisecond

// Delete removes the room's content, name and alarm from BackendConfig.Store, closes its sessions with code 4000, and releases the
// room. A later client of the same name gets an empty room. In Load or NewRoom, Delete also rejects the room.
//
// Send any last messages first. Delete does not wait: the deletion takes the place of the room's next commit, so acknowledgements
// and responses leave after it, and a handler that fails cancels it. Without a store, Delete only closes and releases the room.
//
// Delete returns [ErrDetached] while the tunnel is down, and [ErrGone] once the room's last commit on this backend has begun.
func (r *Room) Delete() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.alarm.frozen || r.phase > phaseSaving:
		return ErrGone
	case r.att == nil:
		return ErrDetached
	}
	r.deleting.Store(true)
	if r.phase == phaseActive {
		r.releaseInOrder()
	}
	return nil
}

func (r *Room) isDeleting() bool { return r.deleting.Load() }

// isDeleted reports whether Delete was called, and no store has the room any more. It runs on the room's worker.
func (r *Room) isDeleted() bool {
	return r.deleting.Load() && (r.stored == nil || r.stored.IsDeleted())
}

// closeDeleted runs on the room's worker after the deletion.
func (r *Room) closeDeleted() {
	r.sendAcks()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.att == nil || r.phase == phaseLoading { // the node closes the sessions of a rejected room
		return
	}
	for _, s := range r.sessions.open {
		if !s.kicked {
			s.closeChannels(wire.CodeRoomNotFound, deletedReason)
		}
	}
	r.att.scheduleFlush()
}

// closeLateSessions keeps a room that was deleted just after its load, and closes the players who still arrive. It delays no one
// else, and runs on the room's worker.
func (r *Room) closeLateSessions() {
	if !r.wasStored || !r.stored.IsDeleted() {
		return
	}
	for {
		mustLeave := r.closeResumed()
		if mustLeave || time.Since(r.acceptedAt) >= arrivalTime {
			return
		}
		time.Sleep(arrivalCheck)
	}
}

// closeResumed closes the sessions whose clients were in the deleted room. It reports whether anything waits for the room's end.
func (r *Room) closeResumed() (mustLeave bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.att == nil {
		return true
	}
	for _, s := range r.sessions.open {
		if s.resumed && !s.kicked {
			s.closeChannels(wire.CodeRoomNotFound, deletedReason)
		}
		mustLeave = mustLeave || !s.kicked
	}
	r.att.scheduleFlush()
	return mustLeave || len(r.requests.open) > 0 || r.b.messagesStopped.Load()
}
