package sdk

import (
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// deletedReason is the close reason that the clients of a deleted room get with wire.CodeRoomNotFound.
const deletedReason = "Room deleted"

var errDeleted = &CloseError{Code: wire.CodeRoomNotFound, Reason: deletedReason}

// arrivalTime is how long after a room's load its players may still be arriving from other nodes. During that time, a deleted room
// checks for new sessions every arrivalCheck.
const arrivalTime, arrivalCheck = time.Second, 20 * time.Millisecond

// Delete removes the room's content, name and alarm from BackendConfig.Store, closes its sessions with code 4000, and releases the
// room. A later client of the same name gets an empty room. In Load or NewRoom, Delete also rejects the room.
//
// Send any last messages first. Delete does not wait: the deletion takes the place of the room's next commit, so acknowledgements
// and responses leave after it, and a handler that fails cancels it. The room's posts are still delivered. Without a store, Delete
// only closes and releases the room.
//
// Delete returns [ErrDetached] while the tunnel is down, and [ErrGone] once the room's last commit on this backend has begun.
func (r *Room) Delete() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.alarm.frozen || r.life.phase > phaseSaving:
		return ErrGone
	case r.att == nil:
		return ErrDetached
	}
	r.deletion.ask()
	if r.life.phase == phaseActive {
		r.releaseInOrder()
	}
	return nil
}

// closeDeleted sends a deleted room's last acknowledgements, and closes its sessions with CodeRoomNotFound. It runs on the room's worker.
func (r *Room) closeDeleted() {
	r.worker.sendAcks()
	r.deletion.closeSessions(&r.sessions)
}

// deletion tracks the progress of a call of Room.Delete, and closes the sessions of the deleted room. Package commit removes the room from
// the store before that. Its methods run on the room's worker unless they say otherwise. sdk/js/backend/room/deletion.js is its twin.
type deletion struct {
	*roomEnv
	asked     atomic.Bool // Delete was called; set with mu held, and never cleared
	wasStored bool        // the store had the room when this backend loaded it, so players may return to it; owned by the worker
}

// ask sets the flag that says that Delete was called. Any goroutine may call it, and the caller holds d.mu.
func (d *deletion) ask() { d.asked.Store(true) }

// isAsked reports whether Delete was called. Any goroutine may call it.
func (d *deletion) isAsked() bool { return d.asked.Load() }

// isDone reports whether Delete was called and, if the backend has a store, the room has been deleted from it.
func (d *deletion) isDone() bool { return d.isAsked() && (d.stored == nil || d.stored.IsDeleted()) }

// closeSessions closes a deleted room's open sessions with CodeRoomNotFound and the reason "Room deleted". It does nothing without a
// tunnel, or while the room is loading.
func (d *deletion) closeSessions(sessions *roomSessions) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.att == nil || d.life.phase == phaseLoading { // the node closes the sessions of a rejected room
		return
	}
	for _, s := range sessions.open {
		if !s.kicked {
			s.closeChannels(wire.CodeRoomNotFound, deletedReason)
		}
	}
	d.att.scheduleFlush()
}

// closeLateSessions blocks the worker of a stored room that was deleted just after its load until arrivalTime has passed, and closes the
// resumed sessions that still arrive. It returns early if the tunnel is down, or if a new session, a request or the backend's stop waits
// for the room's end.
func (d *deletion) closeLateSessions(sessions *roomSessions, requests *roomRequests) {
	if !d.wasStored || !d.stored.IsDeleted() {
		return
	}
	for {
		mustLeave := d.closeResumed(sessions, requests)
		if mustLeave || d.life.age() >= arrivalTime {
			return
		}
		time.Sleep(arrivalCheck)
	}
}

// closeResumed closes the resumed sessions of a deleted room with CodeRoomNotFound. It reports whether the room must end now, because a new
// session or a request waits, the backend is stopping, or the tunnel is down.
func (d *deletion) closeResumed(sessions *roomSessions, requests *roomRequests) (mustLeave bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.att == nil {
		return true
	}
	for _, s := range sessions.open {
		if s.resumed && !s.kicked {
			s.closeChannels(wire.CodeRoomNotFound, deletedReason)
		}
		mustLeave = mustLeave || !s.kicked
	}
	d.att.scheduleFlush()
	return mustLeave || len(requests.open) > 0 || d.b.messagesStopped.Load()
}
