package sdk

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file sends a room's posts right after its load and again before its release, so that each load advances them, however soon the room
// releases itself. Otherwise the cluster would wake such a room for the same posts forever.

// start sends the stored posts of a room that has just become active, ahead of any event, and schedules an update for any new posts.
func (s *postSender) start() {
	if s.committed.NeedsSender() {
		s.update()
	}
	s.lockAndSchedule()
}

// finishTries commits a released room, lets it send its posts and await the results for up to lastTriesTime, and reports the failed ones.
// It stops early if the room can no longer commit or is deleted, if a caller or an alarm waits for the room, or if the backend stops.
func (s *postSender) finishTries() {
	if s.stored == nil || len(s.committed.Posts) == 0 && !s.unsaved() || s.deletion.isAsked() {
		return
	}
	s.noteChange()
	s.stored.SaveWithRetries() // the room's changes must not wait for the targets

	deadline := time.Now().Add(lastTriesTime)
	for s.endTries(); s.mayStay() && time.Now().Before(deadline); s.endTries() {
		s.startTries(s.stored.IsCommitted)
		if len(s.tries) == 0 {
			break
		}
		time.Sleep(arrivalCheck)
	}

	if !time.Now().Before(deadline) {
		for id := range s.tries {
			s.endTry(id, resultTimedOut)
		}
	}
	s.reportLate()
}

// reportLate passes a released room's failed posts to Handlers.PostFailed, or sets them aside without that handler. It stops once the
// room cannot commit, is deleted or is needed for a caller or an alarm, or the backend stops. The next backend finds the other failures.
func (s *postSender) reportLate() {
	for q := s.findFailure(); q != nil && s.mayStay(); q = s.findFailure() {
		if s.handlers().PostFailed == nil {
			s.dropUnreported(q)
			continue
		}
		s.trace.begin(wire.HandlerPostFailed, clientKey{}, 0)
		if s.mayStay() {
			s.callHandler(q)
		}
	}
}

func (s *postSender) mayStay() bool {
	canCommit := s.hasLease() && !s.stored.Abandoned() && !s.inPhase(phaseGone)
	return canCommit && !s.deletion.isAsked() && !s.room.hasCaller() && !s.alarm.isDue() && !s.b.messagesStopped.Load()
}
