package tunnel

import "github.com/trunkline-edge/trunkline/wire"

// This file carries the frame Alarm of wire.FeatureAlarms. Times are Unix milliseconds, and 0 means no alarm.

// latestAlarm is the end of the year 9999. JSON cannot show a later time, and a reminder may always be earlier than its alarm.
const latestAlarm = 253402300799999

// AlarmSink is a Sink that handles a backend's Alarm frames. They are dropped for any other Sink.
type AlarmSink interface {
	// AlarmHold asks for a reminder that is due at once. Reply with AnswerHold or Downlink.NotOwner.
	AlarmHold(room wire.RoomID, epoch wire.Epoch)
	// AlarmReport is called with the time that the room has committed.
	AlarmReport(room wire.RoomID, epoch wire.Epoch, at int64)
	// AlarmRest is called before RoomReleased, with the time at which the room must be loaded again.
	AlarmRest(room wire.RoomID, epoch wire.Epoch, at int64)
}

// DeletionSink is a Sink that learns which rooms were deleted.
type DeletionSink interface {
	// RoomDeleted is called before RoomReleased.
	RoomDeleted(room wire.RoomID, epoch wire.Epoch)
}

// AlarmHandler is a Handler that takes the answers to Uplink.AlarmHold. They are dropped for any other Handler.
type AlarmHandler interface {
	// AlarmHeld is called when the cluster has committed the reminder.
	AlarmHeld(room wire.RoomID, epoch wire.Epoch)
	// AlarmRefused is called when the cluster cannot keep a reminder.
	AlarmRefused(room wire.RoomID, epoch wire.Epoch, reason string)
}

// SupportsAlarms reports whether the node supports wire.FeatureAlarms. Without it, the Uplink methods for alarms end the tunnel.
func (a *Attachment) SupportsAlarms() bool { return a.features&wire.FeatureAlarms != 0 }

// SupportsAlarms reports whether a tunnel's backend understands wire.RequestWake.
func SupportsAlarms(t Tunnel) bool { return t.Features()&wire.FeatureAlarms != 0 }

// AlarmHold asks the node for a reminder that is due at once. The reply arrives at the AlarmHandler, or as Handler.NotOwner. The
// frame bypasses the room's queue, because a commit waits for it.
func (u Uplink) AlarmHold() {
	u.room.m.sendControl(alarmFrame(u.room.id, u.room.epoch, wire.AlarmHold, 0))
}

// AlarmReport tells the node the time that the room has committed.
func (u Uplink) AlarmReport(at int64) {
	u.room.sendFrame(alarmFrame(u.room.id, u.room.epoch, wire.AlarmReport, at))
}

// AlarmRest makes the next Release set the room's reminder to the given time, or remove it.
func (u Uplink) AlarmRest(at int64) {
	u.room.sendFrame(alarmFrame(u.room.id, u.room.epoch, wire.AlarmRest, at))
}

// ReportDeletion tells the node that the next Release ends a deleted room.
func (u Uplink) ReportDeletion() {
	u.room.sendFrame(alarmFrame(u.room.id, u.room.epoch, wire.AlarmDeleted, 0))
}

// HoldAnswerer is the node's end of a tunnel that can carry alarms.
type HoldAnswerer interface {
	// AnswerHold queues the echo of an AlarmHold, or AlarmRefused if refusal is not empty.
	AnswerHold(room wire.RoomID, epoch wire.Epoch, refusal string)
}

func (t *native) AnswerHold(room wire.RoomID, epoch wire.Epoch, refusal string) {
	f := alarmFrame(room, epoch, wire.AlarmHold, 0)
	if refusal != "" {
		f.Size, f.Payload = uint32(wire.AlarmRefused), []byte(refusal)
	}
	t.sendControl(f)
}

func alarmFrame(room wire.RoomID, epoch wire.Epoch, kind wire.AlarmKind, at int64) *wire.Frame {
	return &wire.Frame{Type: wire.Alarm, Room: room, Epoch: epoch, Size: uint32(kind), Index: uint64(at)}
}

func handleBackendAlarm(f *wire.Frame, sink Sink) {
	if deletions, ok := sink.(DeletionSink); ok && wire.AlarmKind(f.Size) == wire.AlarmDeleted {
		deletions.RoomDeleted(f.Room, f.Epoch)
	}
	alarms, ok := sink.(AlarmSink)
	if !ok {
		return
	}
	switch at := int64(min(f.Index, latestAlarm)); wire.AlarmKind(f.Size) {
	case wire.AlarmHold:
		alarms.AlarmHold(f.Room, f.Epoch)
	case wire.AlarmReport:
		alarms.AlarmReport(f.Room, f.Epoch, at)
	case wire.AlarmRest:
		alarms.AlarmRest(f.Room, f.Epoch, at)
	}
}

func handleNodeAlarm(f *wire.Frame, h Handler) {
	alarms, ok := h.(AlarmHandler)
	if !ok {
		return
	}
	switch wire.AlarmKind(f.Size) {
	case wire.AlarmHold:
		alarms.AlarmHeld(f.Room, f.Epoch)
	case wire.AlarmRefused:
		alarms.AlarmRefused(f.Room, f.Epoch, string(f.Payload))
	}
}
