package sdk

import "slices"

type eventKind uint8

const (
	evNew           eventKind = iota // a user created the room
	evLoad                           // the room must be loaded
	evOpen                           // a session joins or resumes
	evData                           // a reliable message arrived
	evUnreliable                     // an unreliable message arrived
	evClose                          // a session ends
	evExpireSession                  // a client that lost its connection was closed, or its RejoinWait has expired
	evRepeat                         // a client lacks messages
	evDo                             // Do was called
	evRejoined                       // the players of a loaded room have returned, or their time is up
	evMove                           // the node asks the backend to save and release the room
	evTask                           // the SDK itself has work for the room
	evTick                           // a tick is due; it overtakes the other events
	evSave                           // a commit is due or has ended
	evRelease                        // Release was called for a stored room
	evCommit                         // a detached response waits for a commit
	evRequest                        // an HTTP request has arrived with its body
	evUnused                         // the room may have no use any more
	evAlarm                          // the alarm has changed or is due
	evPost                           // the next post of a request's batch is due
	evPosts                          // the room's own posts may need a commit or a try
	evGone                           // the room was evicted
)

// event is one entry of a room's inbox: its kind, and the session, request or function that it concerns. Its payload is
// batch.arena[from:to].
type event struct {
	kind        eventKind
	mayResume   bool        // evClose: the client has lost its connection
	initialized bool        // evGone: NewRoom or Load had succeeded
	channel     uint32      // the session's channel on att
	att         *attachment // the tunnel that has caused the event, or nil
	turn        int32       // set by reorder
	session     *Session    // nil unless the event concerns one
	request     *request    // evRequest, evCommit, evPost
	seq         uint64      // evData, evRepeat: the message's number; evPost: its index; evExpireSession: Session.binds when the wait began
	from, to    int
	do          func()     // evDo, evTask, evTick: the function to run
	done        chan error // evDo, evCommit: receives the result
}

// backlogThreshold is the inbox length at which a room counts as overloaded. An overloaded room drops unreliable messages,
// and skips sessions that closed before joining.
const backlogThreshold = 1024

// maxUnreliableBytes is the number of queued bytes above which unreliable messages are dropped: a room's inbox drops the new message, and a
// client's outbox the queued ones.
const maxUnreliableBytes = 64 << 10

// maxSpareArena is the capacity in bytes of the largest payload buffer that a room keeps for reuse.
const maxSpareArena = 64 << 10

// batch is a list of a room's events, with one shared buffer, arena, that holds all their payloads.
type batch struct {
	events []event
	arena  []byte
}

// inbox queues a room's events for its worker. It alternates between two batches, so a busy room allocates nothing. Room.mu
// guards it.
type inbox struct {
	batch
	spare   batch // owned by the worker
	carried int   // the number of events that the worker has kept from earlier batches, as of its last call of takeBacklog
	running bool  // a worker is taking the events or is about to start
	stopped bool  // the room accepts no more events
}

func (in *inbox) overloaded() bool { return len(in.events)+in.carried >= backlogThreshold }

// add queues e and a copy of payload. If first is true, the room was idle and the caller must start a worker. queued is false
// if the room has stopped, or if e is an unreliable message and the inbox has reached backlogThreshold or would exceed maxUnreliableBytes.
func (in *inbox) add(e event, payload []byte) (first, queued bool) {
	if in.stopped || e.kind == evUnreliable && (len(in.arena)+len(payload) > maxUnreliableBytes || len(in.events) >= backlogThreshold) {
		return false, false
	}
	if in.overloaded() && len(in.events) == cap(in.events) {
		in.trim()
	}

	e.from, e.to = len(in.arena), len(in.arena)+len(payload)
	in.events = append(in.events, e)
	in.arena = append(in.arena, payload...)
	first = !in.running
	in.running = true
	return first, true
}

// trim removes the evOpen events of the sessions that Session.skip has discarded, and the requests that have ended. If more than half of
// the events remain, it grows the inbox to postpone the next scan.
func (in *inbox) trim() {
	n := len(in.events)
	in.events = slices.DeleteFunc(in.events, isObsolete)
	if len(in.events) > n/2 { // the scan freed little space, so grow the inbox to postpone the next scan
		in.events = slices.Grow(in.events, n)
	}
}

// isObsolete reports whether trim may remove an event. The caller holds Room.mu.
func isObsolete(e event) bool {
	return e.kind == evOpen && e.session.left || e.kind == evRequest && e.request.state == exchangeEnded
}

// take removes and returns the queued events, and puts the spare batch in their place. If there are none, ok is false: the room becomes
// idle, and its worker must stop taking events.
func (in *inbox) take() (b batch, ok bool) {
	in.carried = 0
	in.running = len(in.events) > 0
	if in.running {
		b = in.batch
		in.batch = in.spare
	}
	return b, in.running
}

// recycle keeps the buffers of a handled batch for the next batch. It needs no lock.
func (in *inbox) recycle(b batch) { in.spare = b.emptied() }

// emptied clears a batch, and returns an empty one with those of its buffers that are small enough to keep.
func (b batch) emptied() (empty batch) {
	clear(b.events)
	if cap(b.events) <= 2*backlogThreshold {
		empty.events = b.events[:0]
	}
	if cap(b.arena) <= maxSpareArena {
		empty.arena = b.arena[:0]
	}
	return empty
}
