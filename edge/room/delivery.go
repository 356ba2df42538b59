package room

import (
	"sync/atomic"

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

// delivery tracks which of a session's messages the backend has acknowledged. crashes.go explains suspect messages.
type delivery struct {
	progress    Progress
	unreported  []crash // the crashes that are missing from Registry.Crashes
	lastSuspect uint64  // messages up to this sequence number are suspect
	isolation   Isolation
	kept        *keptMessages // nil for an SDK client
	gapOnReopen bool          // the previous route may have lost messages to the client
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
			s.noteCrash(previous)
		}
	}
	s.applyCrashes()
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

// closeUndelivered closes a session that has lost messages, if the client has no other way to learn of the loss.
func (s *Session) closeUndelivered() { s.Close(wire.CodeUndelivered, wire.CodeUndelivered.Reason()) }
