package simulation

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// This file checks the invariant "alarms" against the bytes in the bucket, so it also sees commits whose result nobody has learned.

// alarmHistory is what an observer of all processes knows about the alarm with one ID. ID 0 stands for no alarm.
type alarmHistory struct {
	replaced bool // a handler has set another alarm, canceled it, or deleted its room
	fired    bool // its change of the content is stored
}

// parseRecord follows docs/internals/design/store.md. It reports false for a seal that leaves the room as it is.
func parseRecord(data []byte) (state store.State, changes bool) {
	in := unpack.Reader{Rest: data[:len(data)-sha256.Size]}
	magic, kind, _, base := in.Fixed(4), in.U8(), in.U64(), in.U64()
	if kind == 1 {
		return state, base == 0
	}
	const messageSize, alarmTag = 16 + 8 + 2, 2
	for range 2 {
		in.Take(messageSize * uint64(in.U32()))
	}
	if string(magic) == "TRS2" {
		for range in.U8() {
			tag := in.U8()
			section := in.Take(uint64(in.U32()))
			if tag == alarmTag {
				state.Alarm = store.Alarm{Time: int64(binary.BigEndian.Uint64(section)), Retries: section[8]}
			}
		}
	}
	state.Content = in.Rest
	return state, true
}

// checkAlarmRecord checks a room's newest record against the state before it.
func (w *world) checkAlarmRecord(room wire.RoomID, data []byte) {
	state, changes := parseRecord(data)
	if !changes {
		return
	}
	old := w.rooms[room].state
	w.rooms[room].state = state
	added, extends := bytes.CutPrefix(state.Content, old.Content)
	if !extends && state.Content != nil {
		w.failf("I3: room %d stores %v after %v", room, state.Content, old.Content)
	}
	for i := 0; i < len(added); i += 2 {
		if alarm := &w.alarms[added[i+1]]; added[i] == firedMark {
			if alarm.fired {
				w.failf("alarms: alarm %d changes room %d twice", added[i+1], room)
			}
			alarm.fired = true
		}
	}
	if id := alarmID(old.Alarm); id != 0 && id != alarmID(state.Alarm) && w.alarms[id] == (alarmHistory{}) {
		w.failf("alarms: room %d has lost alarm %d", room, id)
	}
	w.checkReminders()
}

func (w *world) checkReminders() {
	for id := range wire.RoomID(roomCount) {
		if at := w.rooms[id].state.Alarm.Time; at != 0 {
			if reminder, known := w.leader.table.Reminder(app, id); !known || reminder.At > at {
				w.failf("alarms: room %d stores an alarm at %d, but its reminder is at %d (known: %t)", id, at, reminder.At, known)
			}
		}
	}
}

func (b *backend) checkDue(r *hostedRoom) {
	if early := r.alarm.Time - b.wallClock(); early > 0 {
		b.w.failf("alarms: %v fires the alarm of room %d %d ms early", b, r.id, early)
	}
}

// alarmsAreOver reports whether all alarms have fired, and the room without sessions has given up its reminder.
func (w *world) alarmsAreOver() bool {
	for i := range w.rooms {
		if w.rooms[i].state.Alarm.Time != 0 {
			return false
		}
	}
	_, known := w.leader.table.Reminder(app, quietRoom)
	return !known
}
