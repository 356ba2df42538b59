package simulation

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file stands for the alarms of the backend SDK. Handlers change alarms only until the last fault, so a schedule can wait for
// all of them to fire.

const (
	// quietRoom has no sessions. Requests and wakes load it, it rests when it is idle, and it is the only room that is deleted.
	quietRoom = roomCount - 1
	// firedMark takes the place of a client's number in a room's content, and is followed by the ID of the alarm that has fired.
	firedMark = clientCount
	// alarmIDs is the number of IDs. An alarm's ID is the remainder of its time.
	alarmIDs = 256

	releaseAfter = 400 * ms
	nearAlarm    = headStart + 500*ms
	firstBackoff = 2048 // milliseconds, and a multiple of alarmIDs
)

// roomAlarm is the part of a hostedRoom that concerns its alarm.
type roomAlarm struct {
	alarm     store.Alarm
	committed store.Alarm
	firedAt   int  // the change that the alarm's handler has last made
	asking    bool // AlarmHold was sent in this load of the room
	pinned    bool // and echoed
	failed    bool // the alarm's handler has failed
	deleting  bool
	usedAt    time.Duration
}

// wallClock returns Unix milliseconds. Machines disagree by seconds.
func (p *process) wallClock() int64 {
	return (time.Hour + p.skew + p.clock().Sub(p.started)).Milliseconds()
}

func (b *backend) runs(r *hostedRoom) bool { return b.rooms[r.id] == r && !r.released }

// watchAlarm stands for the timers of a loaded room.
func (b *backend) watchAlarm(r *hostedRoom) {
	if !b.runs(r) {
		return
	}
	left := time.Hour
	if r.alarm.Time != 0 {
		left = time.Duration(r.alarm.Time-b.wallClock()) * ms
	}
	switch {
	case r.failed || !b.deadline.Held():
	case left <= 0 && !b.storeExpectsAlarm(r):
		b.save(r)
	case left <= 0:
		b.fire(r)
	case r.id == quietRoom && left > nearAlarm && b.w.now >= r.usedAt+releaseAfter:
		b.saveAndRelease(r)
	}
	if left <= 0 {
		left = releaseAfter
	}
	b.after(min(left, releaseAfter), func() { b.watchAlarm(r) })
}

// storeExpectsAlarm reports whether the committed alarm is due, and the handler's last run is committed.
func (b *backend) storeExpectsAlarm(r *hostedRoom) bool {
	return r.committed.Time != 0 && r.committed.Time <= b.wallClock() && r.firedAt <= r.saved
}

func (b *backend) fire(r *hostedRoom) {
	b.checkDue(r)
	if r.writing {
		b.reach("an alarm runs during a commit")
	}
	r.changes++
	alarm, active := r.alarm, b.w.now < b.w.lastFaultAt
	if active && alarm.Retries < 2 && b.w.oneIn(5) {
		b.reach("an alarm's handler fails", uint64(r.id))
		r.alarm = store.Alarm{Time: alarm.Time + firstBackoff<<alarm.Retries, Retries: alarm.Retries + 1}
		r.failed, r.leaving = true, true
	} else {
		b.reach("an alarm fires", uint64(r.id), uint64(alarmID(alarm)))
		r.content, r.alarm = append(r.content, firedMark, alarmID(alarm)), store.Alarm{}
		b.maybeChangeAlarm(r)
	}
	r.firedAt = r.changes
	b.save(r)
}

func alarmID(a store.Alarm) byte { return byte(a.Time % alarmIDs) }

// maybeChangeAlarm is a part of every handler.
func (b *backend) maybeChangeAlarm(r *hostedRoom) {
	w := b.w
	if !w.hasAlarms || w.now >= w.lastFaultAt || w.alarmCount == alarmIDs-1 || w.oneIn(3) {
		return
	}
	w.alarms[alarmID(r.alarm)].replaced = true
	r.changes++
	if w.isRisky(2) {
		b.reach("a handler releases its room")
		r.leaving = true
	}
	if r.alarm.Time != 0 && w.oneIn(4) {
		b.reach("an alarm is canceled", uint64(r.id))
		r.alarm = store.Alarm{}
		return
	}
	w.alarmCount++
	at := b.wallClock() + w.between(0, pick(w, time.Second, 7*time.Second)).Milliseconds()
	r.alarm = store.Alarm{Time: at - at%alarmIDs + int64(w.alarmCount)}
	b.reach("an alarm is set", uint64(r.id), uint64(w.alarmCount), uint64(r.alarm.Time))
}

// request handles a wake or another HTTP request.
func (b *backend) request(c *channel, wake bool, respond func()) {
	loads := b.find(c.room, c.epoch) == nil
	r := b.host(c)
	b.enqueue(r, func() {
		respond()
		switch r.usedAt = b.w.now; {
		case r.deleting || r.id != quietRoom:
			return
		case wake && loads && r.content == nil:
			b.reach("a wake finds no stored room")
			b.deleteRoom(r)
		case wake:
			return
		case b.w.now < b.w.lastFaultAt && b.w.oneIn(4):
			b.reach("a handler deletes its room")
			b.deleteRoom(r)
		default:
			b.maybeChangeAlarm(r)
		}
		b.save(r)
	})
}

func (b *backend) deleteRoom(r *hostedRoom) {
	b.w.alarms[alarmID(r.alarm)].replaced = true
	for i := 0; i < len(r.content); i += 2 {
		if r.content[i] == firedMark { // the deletion may overtake the commit of this run
			b.w.alarms[r.content[i+1]].replaced = true
		}
	}
	r.alarm, r.deleting = store.Alarm{}, true
	r.changes++
}

// awaitsPin reports whether the room must not commit yet. The echo continues the commit.
func (b *backend) awaitsPin(r *hostedRoom) bool {
	if r.alarm.Time == 0 || r.pinned {
		return false
	}
	if !r.asking {
		r.asking = true
		b.askForPin(r)
	}
	return r.alarm != r.committed
}

func (b *backend) askForPin(r *hostedRoom) {
	if t := b.tunnel; t.confirmed {
		t.atBackend.send(func() { t.node.pinReminder(t, r.id, r.epoch) })
	}
	b.after(time.Second, func() {
		if b.runs(r) && !r.pinned {
			b.reach("a backend repeats a pin")
			b.askForPin(r)
		}
	})
}

func (b *backend) reminderPinned(room wire.RoomID, epoch wire.Epoch) {
	if r := b.find(room, epoch); r != nil && r.asking && !r.released {
		r.pinned = true
		b.save(r)
	}
}

// restTime returns the time of the AlarmRest that precedes the room's release, or nil.
func (b *backend) restTime(r *hostedRoom) *int64 {
	switch {
	case !b.w.hasAlarms || r.failed:
	case r.uncommitted():
		b.reach("a room is released after an unknown commit", uint64(r.id))
	case r.writer == nil:
		b.reach("a room is released without having opened the store")
	default:
		return new(r.committed.Time)
	}
	return nil
}

// openLate opens the store for the first commit of a room that it did not have.
func (b *backend) openLate(r *hostedRoom) error {
	if r.writer != nil {
		return nil
	}
	r.folder.contested = b.w.bucketOneIn > 0 // nothing in the store fences this backend yet
	writer, state, err := store.Open(context.Background(), r.folder, r.id, r.epoch)
	if err == nil && state.Content != nil {
		return store.ErrFenced
	}
	r.writer = writer
	return err
}
