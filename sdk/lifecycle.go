package sdk

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/wire"
)

// phase is a stage in a room's lifecycle. It only ever rises.
type phase uint8

const (
	phaseLoading   phase = iota // NewRoom or Load has not returned yet
	phaseActive                 // the room is running and survives a reconnect
	phaseSaving                 // like phaseReleasing, but the worker notifies the node, after the last commit and response
	phaseReleasing              // the node has not confirmed Release yet
	phaseGone                   // the room was evicted, and only Gone may still run
)

// loader says what has made a backend load a room: a client, a request, a post, a wake or a move.
type loader uint8

const (
	byClient loader = iota // also for a room that is created
	byRequest
	byPost
	byWake
	byMove // a move does not carry the room's name
)

// lifecycle holds a room's phase and context, what has loaded or created the room, and when it became active. room_start.go and
// room_life.go have the steps between the phases.
type lifecycle struct {
	// These never change.
	ctx      context.Context // ends when the room begins to leave, so before phase exceeds phaseActive
	cancel   context.CancelFunc
	finished chan struct{} // closed when Gone has returned

	createCanceled atomic.Bool // the node has given up the creation. Nobody learns the room's ID, so the store must not keep it
	phase          phase       // only rises; guarded by Room.mu

	// These are owned by the room's worker. The tunnel's reader sets loader and creator before the first event.
	loader     loader        // what has asked for the room first
	creator    *wire.Creator // nil unless the room is being created, so that no running room keeps its creator's address
	unborn     bool          // NewRoom has begun for a room that the store lacks, and the room is not accepted yet
	moving     bool          // the room is released for a move, so it does not rest
	acceptedAt time.Time     // when the room became active, or zero
}

// begin creates the context and the channel finished of a new room, which starts in phaseLoading.
func (l *lifecycle) begin() {
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.finished = make(chan struct{})
}

// activate enters phaseActive, records the time and clears unborn. It returns false if the room has left while it was loading. The caller
// holds Room.mu.
func (l *lifecycle) activate() (activated bool) {
	if l.phase != phaseLoading {
		return false
	}
	l.phase = phaseActive
	l.unborn = false
	l.acceptedAt = time.Now()
	return true
}

// leave cancels the room's context and enters the phase next, which must be later than phaseActive. The caller holds Room.mu.
func (l *lifecycle) leave(next phase) {
	l.cancel()
	l.phase = next
}

// age returns the time since the room became active.
func (l *lifecycle) age() time.Duration { return time.Since(l.acceptedAt) }

// purpose returns why the room is opened in the store: for a wake, for another load, or to create it.
func (l *lifecycle) purpose(loading bool) commit.Purpose {
	switch {
	case l.loader == byWake:
		return commit.ToWake
	case loading:
		return commit.ToLoad
	}
	return commit.ToCreate
}

// ending returns the commit.Ending that decides what the store keeps of a room that is gone: nothing if its creation was unfinished or
// canceled, its latest changes if it was active (initialized), and otherwise its last commit.
func (l *lifecycle) ending(initialized bool) commit.Ending {
	switch {
	case l.unborn || l.createCanceled.Load():
		return commit.Discard
	case initialized:
		return commit.KeepChanges
	}
	return commit.KeepLastCommit
}
