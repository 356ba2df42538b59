package owner

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file keeps the table's reminders in step with the alarms of a backend's rooms. The invariant is that a room's reminder stays
// held from the echo of its PinReminder until the backend sends AlarmRest.

// sweptAlarms is how many entries of an alarmSet one sweep checks.
const sweptAlarms = 1000

var levelRefusal = fmt.Sprintf("alarms need feature level %d; %s", placement.RemindersLevel, placement.LevelAdvice)

// alarmState is what one tunnel has said about the alarm of a room in one epoch.
type alarmState struct {
	epoch    wire.Epoch
	reported *int64 // the time of the last AlarmReport
	rest     *int64 // the time of an AlarmRest that waits for its release
	deleted  bool   // see RoomDeleted

	holding chan struct{} // closed when the hold that is being committed has ended; otherwise nil
	resting bool          // a release with a time is being committed
	// restMayCommit means that settleRelease has given up on one. It could still reach the log, so a held reminder is no proof.
	restMayCommit bool
}

// alarmSet has the alarmStates of a tunnel. Only a room whose row names the backend gets one, so the table bounds their number.
type alarmSet struct {
	mu     sync.Mutex
	states map[wire.RoomID]*alarmState
}

// update calls change under the lock. It first creates the state, or replaces one of an older epoch.
func (s *alarmSet) update(id wire.RoomID, epoch wire.Epoch, change func(*alarmState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.states == nil {
		s.states = make(map[wire.RoomID]*alarmState)
	}
	if a := s.states[id]; a == nil || a.epoch < epoch {
		s.states[id] = &alarmState{epoch: epoch}
	}
	if a := s.states[id]; a.epoch == epoch {
		change(a)
	}
}

// ifKnown is like update, but does nothing unless the state exists.
func (s *alarmSet) ifKnown(id wire.RoomID, epoch wire.Epoch, change func(*alarmState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.states[id]; a != nil && a.epoch == epoch {
		change(a)
	}
}

func (s *alarmSet) forget(id wire.RoomID, epoch wire.Epoch) {
	s.ifKnown(id, epoch, func(*alarmState) { delete(s.states, id) })
}

// sweep checks a random sample, and frees the states of rooms that have left without a release.
func (s *alarmSet) sweep(isAssigned func(wire.RoomID, wire.Epoch) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := sweptAlarms
	for id, a := range s.states {
		if !isAssigned(id, a.epoch) {
			delete(s.states, id)
		} else if left--; left == 0 {
			return
		}
	}
}

func (t *Tunnel) isAssigned(id wire.RoomID, epoch wire.Epoch) bool {
	return t.row(id).Assigns(t.Backend, epoch)
}

// PinReminder commits a held reminder, unless the table has it, and then echoes the frame. The backend repeats a hold that gets no
// answer, so a room needs at most one proposal at a time.
func (t *Tunnel) PinReminder(id wire.RoomID, epoch wire.Epoch) {
	switch row := t.row(id); {
	case row.Backend == t.Backend && epoch > row.Epoch:
		t.env.Stats.DroppedStaleEpoch.Add(1)
	case !row.Assigns(t.Backend, epoch):
		t.env.Stats.DroppedNotOwner.Add(1)
		t.Disown(id, epoch)
	case t.env.Table.Level() < placement.RemindersLevel:
		t.Conn.AnswerPin(id, epoch, levelRefusal)
	default:
		isHeld := false
		t.alarms.update(id, epoch, func(a *alarmState) {
			if a.rest = nil; a.holding != nil || a.resting {
				return
			}
			reminder, ok := t.env.Table.Reminder(t.backend.App, id)
			isHeld = ok && reminder.Held() && !a.restMayCommit && t.isAssigned(id, epoch)
			if !isHeld {
				done := make(chan struct{})
				a.holding = done
				t.env.Go(func(ctx context.Context) { t.pinReminder(ctx, id, epoch, done) })
			}
		})
		if isHeld {
			t.Conn.AnswerPin(id, epoch, "")
		}
	}
}

func (t *Tunnel) pinReminder(ctx context.Context, id wire.RoomID, epoch wire.Epoch, done chan<- struct{}) {
	defer close(done) // after the answer, which must precede that of a release
	err := t.owner.try(func() error { return t.env.Placer.PinReminder(ctx, t.backend.App, id, epoch) })
	t.alarms.ifKnown(id, epoch, func(a *alarmState) { a.holding, a.restMayCommit = nil, a.restMayCommit && err != nil })
	if err == nil {
		t.Conn.AnswerPin(id, epoch, "")
		t.Conn.Flush()
		return
	}
	t.env.LogFailedProposal("hold", t.backend.App, id, err)
	if errors.Is(err, placement.ErrStale) {
		t.Disown(id, epoch)
	}
}

// AlarmReport remembers the time for ReportedAlarm.
func (t *Tunnel) AlarmReport(id wire.RoomID, epoch wire.Epoch, at int64) {
	if t.isAssigned(id, epoch) {
		t.alarms.update(id, epoch, func(a *alarmState) { a.reported = &at })
	}
}

// AlarmRest remembers the time for the release that follows.
func (t *Tunnel) AlarmRest(id wire.RoomID, epoch wire.Epoch, at int64) {
	if t.isAssigned(id, epoch) {
		t.alarms.update(id, epoch, func(a *alarmState) { a.rest = &at })
	}
}

// takeRest returns the time of the AlarmRest before a release, or nil. No later release can use that time.
func (t *Tunnel) takeRest(id wire.RoomID, epoch wire.Epoch) (at *int64) {
	t.alarms.ifKnown(id, epoch, func(a *alarmState) { at, a.rest = a.rest, nil })
	if t.env.Table.Level() < placement.RemindersLevel {
		return nil
	}
	return at
}

// prepareRest stops the room's holds, and returns a function that commits its release together with the reminder's time.
func (t *Tunnel) prepareRest(id wire.RoomID, epoch wire.Epoch, at int64) func(context.Context) {
	var holding <-chan struct{}
	t.alarms.update(id, epoch, func(a *alarmState) { a.resting, holding = true, a.holding })
	return func(ctx context.Context) {
		if holding != nil { // the table would take that hold for one of a later load
			select {
			case <-holding:
			case <-ctx.Done():
			}
		}
		err := t.settleRelease(ctx, id, epoch, func() error { return t.env.Placer.Rest(ctx, t.backend.App, id, epoch, t.Gen, at) })
		t.alarms.ifKnown(id, epoch, func(a *alarmState) { a.resting, a.restMayCommit = false, true })
		t.answerRelease(id, epoch, err)
	}
}

// ReportedAlarm returns the time of a room's last AlarmReport to this node, or nil.
func (o *Owner) ReportedAlarm(key room.Key) (at *int64) {
	row := o.rooms.Row(key)
	if t := o.Tunnel(row.Backend); t != nil {
		t.alarms.ifKnown(key.ID, row.Epoch, func(a *alarmState) { at = a.reported })
	}
	return at
}
