package room

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file recovers the messages from a client to its backend.
//
// A native backend acknowledges each message that it has handled. An SDK client resends its unacknowledged messages, and the
// node resends those of other clients.
//
// Clients without an SDK cannot handle a gap, so the node closes them with code 4409 if a message is lost. They stay connected
// if the backend resends the room's whole state. The node assumes that the app's Join handler does so after the room has moved.
// It assumes the same of a legacy backend after each SUBSCRIBE.

// IsolationTimeout is the longest time that a caller waits for, or holds, a backend's isolation semaphore. After backends
// crash, the semaphore makes the node retry messages and rooms one at a time, to identify the cause.
const IsolationTimeout = 3 * time.Second

// delivery tracks which of a session's messages the backend has acknowledged.
//
// A message is suspect if two backends have died before acknowledging it. The next backend receives suspect messages one at a
// time. If that backend dies too, the node drops the message in flight, so that one message cannot crash every backend. The
// first crash makes no message suspect, because waiting for each acknowledgement would slow down every failover.
type delivery struct {
	progress    Progress
	lastInCrash uint64                 // messages up to this sequence number were unacknowledged when a backend died
	lastSuspect uint64                 // messages up to this sequence number are suspect
	isolation   atomic.Pointer[func()] // releases the backend's isolation semaphore; nil if not held
	kept        *keptMessages          // nil for an SDK client
	gapOnReopen bool                   // the previous route may have lost messages to the client
}

// Progress tracks how many of a client's messages were sent to the backend, and how many were acknowledged.
type Progress struct {
	Sent  uint64        // sequence number of the last message sent; guarded by the room's lock
	Acked atomic.Uint64 // sequence number of the last message acknowledged
}

// Start sets the sequence number of the next message, and treats all earlier messages as acknowledged.
func (p *Progress) Start(next uint64) {
	p.Sent = max(next, 1) - 1
	p.Acked.Store(p.Sent)
}

// Unacked returns the sequence number of the first unacknowledged message, and how many messages are unacknowledged.
func (p *Progress) Unacked() (first, count uint64) {
	acked := p.Acked.Load()
	return acked + 1, p.Sent - min(p.Sent, acked)
}

// reopen moves the session to the room's new route. previous is the table row for which the old route was opened.
func (s *Session) reopen(previous Row) {
	moved := previous.Epoch != s.room.row.Epoch
	if !previous.Native { // messages to a legacy backend are never resent
		s.progress.Acked.Store(s.progress.Sent)
	}
	if _, count := s.progress.Unacked(); moved && count > 0 && s.agent != nil && !s.leftAgentCleanly(previous) {
		s.closeUndelivered()
		return
	}
	if moved && !s.room.gracefulShutdown {
		if _, live := s.room.env.LiveBackend(previous.Backend); !live { // a live backend has released the room, and has not crashed
			s.markSuspects()
		}
	}
	if first, count := s.progress.Unacked(); count > 0 && s.closeReason == nil {
		s.ResendToBackend(first)
	}
	if moved {
		s.restartNumbering()
	}
	// A move restarts the session. Otherwise only a legacy backend or a lost route can cause a gap.
	if moved && s.usesSDK || !moved && (!previous.Native || s.gapOnReopen) {
		s.SuspectGap()
	}
	if s.closeReason != nil {
		return
	}
	s.gapOnReopen, s.Info.Resumed = false, !(moved && s.agent != nil && s.isUntouched())
	if old := s.channel; moved {
		old.Close(wire.CodeGoingAway)
		s.open(nil)
	} else {
		s.open(old)
		old.Discard()
	}
}

// ResendToBackend resends the client's messages, starting at sequence number first.
func (s *Session) ResendToBackend(first uint64) {
	s.progress.Sent = first - 1
	if s.kept != nil {
		s.startResend(first)
		return
	}
	s.out.Repeat(first)
	s.room.FlushLater(s.out)
}

// RouteLost records that the session's route has ended. If gap is true, the client may have missed messages, and the session
// calls SuspectGap when it reopens.
func (s *Session) RouteLost(gap bool) {
	_, count := s.progress.Unacked()
	s.room.env.Stats.Unacked.Add(count)
	s.gapOnReopen = gap
	s.Pause()
}

// markSuspects records a crash for the unacknowledged messages. They become suspect if the oldest of them has seen an earlier
// crash. If that message was already suspect, markSuspects drops it.
func (s *Session) markSuspects() {
	first, count := s.progress.Unacked()
	if count == 0 {
		return
	}
	if r := s.room; first <= s.lastSuspect {
		s.progress.Acked.Store(first)
		if s.out.Lost(first, first+1); !s.usesSDK {
			s.closeUndelivered()
		}
		if r.env.MayLog("dropped", r.App.String()) {
			r.AfterUnlock(func() {
				r.env.Log.Warn("dropping a message: three backends died while handling it", "app", r.App.String(), "room", r.ID.String())
			})
		}
	}
	if first <= s.lastInCrash {
		s.lastSuspect = max(s.lastSuspect, s.progress.Sent)
	}
	s.lastInCrash = max(s.lastInCrash, s.progress.Sent)
}

// beginIsolation records that the session has acquired the isolation semaphore. The session releases the semaphore at the
// next acknowledgement, or after IsolationTimeout.
func (s *Session) beginIsolation(semaphore chan struct{}) {
	release := sync.OnceFunc(func() { <-semaphore })
	s.isolation.Store(&release)
	time.AfterFunc(IsolationTimeout, release)
}

func (s *Session) endIsolation() {
	if release := s.isolation.Swap(nil); release != nil {
		(*release)()
	}
}

// closeUndelivered closes a session that has lost messages, if the client has no other way to learn of the loss.
func (s *Session) closeUndelivered() { s.Close(wire.CodeUndelivered, wire.CodeUndelivered.Reason()) }
