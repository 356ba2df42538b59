package sdk

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// unsavableSearchTime is how long a reloaded room searches for the cause of a failed Save. Its clients resend their messages at once.
	unsavableSearchTime = 10 * time.Second
	// unsavableMemory is how long a backend remembers its failure to save a room, which may try other backends before it returns.
	unsavableMemory = time.Minute
	// maxContent is the largest result of Handlers.Save that a room accepts, in bytes. It is the size of the store's largest record.
	maxContent = 64 << 20
)

// candidates maps each client to the number of its last message that may have made Handlers.Save fail.
type candidates map[clientKey]uint64

// unsavableRooms remembers the rooms that this backend has lately failed to save, each with the time at which it gave up, and with each
// client's last message that may be the cause. It is safe for concurrent use.
type unsavableRooms struct {
	mu    sync.Mutex
	rooms map[wire.RoomID]unsavableRoom // guarded by mu; add drops those that are not recent
}

type unsavableRoom struct {
	gaveUpAt   time.Time
	candidates candidates // never changes
}

func (u unsavableRoom) isRecent() bool { return time.Since(u.gaveUpAt) < unsavableMemory }

func (u *unsavableRooms) add(id wire.RoomID, c candidates) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.rooms == nil {
		u.rooms = make(map[wire.RoomID]unsavableRoom)
	}
	maps.DeleteFunc(u.rooms, func(_ wire.RoomID, room unsavableRoom) bool { return !room.isRecent() })
	u.rooms[id] = unsavableRoom{time.Now(), c}
}

func (u *unsavableRooms) find(id wire.RoomID) (candidates, bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if room := u.rooms[id]; room.isRecent() {
		return room.candidates, true
	}
	return nil, false
}

// unsavableSearch finds the message, join, request or post that makes Handlers.Save fail. A commit covers many such events, so a room that
// was reloaded for that failure calls Save before and after each. An event is the cause if Save has worked just before it, and never again
// until the room is abandoned. The room's worker owns the search.
type unsavableSearch struct {
	*roomEnv
	worker *worker // never changes

	searches bool   // this backend has lately failed to save the room
	timing   bool   // the task that ends the stall of timeInbox is in the inbox
	cause    *event // the first event since Save has last worked; nil if there is none, or it was not watched

	candidates candidates // from the earlier failures
	next       candidates // for the reloaded room; nil unless the last Save has failed
}

// start turns on the search for the event that makes Save fail and logs a warning, if this backend has lately failed to save the room.
// Another backend's failure starts no search, because it may be that of a bad deploy.
func (u *unsavableSearch) start() {
	u.candidates, u.searches = u.b.unsavable.find(u.id)
	if u.searches {
		u.logger().Warn("a room could not be saved, so Save runs around each message", "for", unsavableSearchTime)
	}
}

// watches reports whether the room is searching for the event that makes Save fail, and the given event may be that one: any join, request
// or post, or a message whose number is at most its client's entry in u.candidates. The room must then handle it through watch. The search
// ends after unsavableSearchTime, and pauses while it has a suspect.
func (u *unsavableSearch) watches(e *event) bool {
	if !u.searches || u.cause != nil || u.life.age() >= unsavableSearchTime {
		return false
	}
	return e.kind == evData && e.seq <= u.candidates[e.session.client] || e.kind == evOpen || e.kind == evRequest || e.kind == evPost
}

// watch handles an event between two calls of Save. It records the event as the cause if Save works before the event, and fails after it.
func (u *unsavableSearch) watch(e *event, handle func()) {
	u.timeInbox()
	u.stored.Changed(commit.Plain) // an earlier checkpoint would not show that Save works now
	before := u.stored.TryCheckpoint()
	if before != nil {
		u.cause = new(*e)
	}

	u.worker.awaitLease()
	handle()
	if u.cause == nil {
		return
	}

	u.worker.awaitLease()
	after := u.stored.TryCheckpoint()
	if after != nil {
		u.cause = nil
	}
}

// timeInbox marks the room as stalled by the search for the cause of a failed Save, and queues a task that ends the stall. The stall thus
// lasts until the events now in the inbox are handled.
func (u *unsavableSearch) timeInbox() {
	if u.timing {
		return
	}
	endStall := u.beginStall(&stallSearch) // also ends with the room
	u.timing = u.worker.post(event{kind: evTask, do: func() {
		u.timing = false
		endStall()
	}})
}

// checkContent returns an error if a result of Save is too large for any store. Otherwise Save has worked, so it forgets the events that
// were suspected of making Save fail.
func (u *unsavableSearch) checkContent(content []byte) error {
	if len(content) > maxContent {
		return fmt.Errorf("a result of %d bytes exceeds the limit of 64 MiB; save less content", len(content))
	}
	u.cause = nil
	u.next = nil
	return nil
}

// saveFailed runs when Save fails, and records the candidates for the reloaded room: the number of each client's last handled message, or
// its earlier candidate if that is higher. No later message can be the cause. It does nothing at further failures in a row.
func (u *unsavableSearch) saveFailed() {
	if u.next != nil {
		return
	}
	u.next = make(candidates)
	for client, seq := range u.stored.LastHandled {
		u.next[client] = max(seq, u.candidates[client])
	}
}

// gaveUp is called when the room has been abandoned because it cannot be saved. It makes the reloaded room skip the event that is the
// cause, if one was found, and makes the backend remember the failure.
func (u *unsavableSearch) gaveUp() {
	if u.cause != nil {
		u.skip(u.cause)
	}
	u.cause = nil
	u.saveFailed()
	u.b.unsavable.add(u.id, u.next)
}

// skip logs the event after which Save fails, and keeps the reloaded room from handling it again. It marks a message or post as failed,
// closes the session of a join, and fails a request.
func (u *unsavableSearch) skip(e *event) {
	log := u.logger()
	switch e.kind {
	case evData:
		log.Error("skipping a message after which its room cannot be saved", "user", e.session.User(), "number", e.seq)
		u.stored.RecordFailure(e.session.client, e.seq)
	case evPost:
		batch := e.request.batch
		log.Error("a post has failed, because its room cannot be saved after it", "from", batch.Name)
		e.request.room.postReceiver.recordFailure(batch, &batch.Posts[e.seq])
	case evOpen:
		log.Error("closing a session after whose join its room cannot be saved", "user", e.session.User())
		_ = e.session.Close(wire.CodeInternal, "") // fails only if the session has ended or lost its tunnel
	default:
		log.Error("failing a request after which its room cannot be saved", "user", e.request.user)
		e.request.failIfUnanswered()
	}
}
