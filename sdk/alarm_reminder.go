package sdk

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file is the backend's side of "Alarms" in the comment of package wire.

const (
	// holdTimeout and holdRefusedPause are the times until an unanswered or a refused PinReminder is repeated.
	holdTimeout      = 2 * time.Second
	holdRefusedPause = 30 * time.Second
	// reportDelay lets the changes of an alarm share an AlarmReport.
	reportDelay = 250 * time.Millisecond
	// restTimeout is how long a shutdown waits for rooms to rest.
	restTimeout = time.Second
)

var errOldNode = errors.New("sdk: the node does not support alarms; upgrade it")

type reminderState uint8

const (
	reminderNone    reminderState = iota // the room has not needed a reminder since it was loaded
	reminderAsked                        // the node has not answered yet
	reminderRefused                      // commits go ahead without a reminder
	reminderHeld
)

// reminder makes sure that the cluster loads a room again for its alarm. Room.mu guards it, and its methods need that lock unless
// they say otherwise.
type reminder struct {
	room    *Room
	state   reminderState
	woken   bool // a wake has shown that the cluster has a reminder
	stopped bool
	changed chans.Signal
	retry   *time.Timer

	time        int64 // the committed alarm
	reportTimer *time.Timer
}

// after runs f with room.mu held, unless the reminder has stopped by then.
func (m *reminder) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		m.room.mu.Lock()
		defer m.room.mu.Unlock()
		if !m.stopped {
			f()
		}
	})
}

func (m *reminder) stop() {
	m.stopped = true
	stopTimer(m.retry)
	stopTimer(m.reportTimer)
	m.changed.Broadcast()
}

// want asks for a reminder, unless the room has done so before.
func (m *reminder) want() {
	if m.state == reminderNone && !m.stopped {
		m.state = reminderAsked
		m.ask()
	}
}

// ask sends PinReminder, and repeats it until the node has echoed it.
func (m *reminder) ask() {
	r := m.room
	switch {
	case m.state == reminderNone, m.state == reminderHeld, r.att == nil:
	case !r.att.tun.SupportsAlarms():
		m.refused(errOldNode.Error())
	default:
		r.up.PinReminder()
		r.att.scheduleFlush()
		m.askAfter(holdTimeout)
	}
}

func (m *reminder) askAfter(d time.Duration) {
	stopTimer(m.retry)
	m.retry = m.after(d, m.ask)
}

func (m *reminder) held() {
	if m.state != reminderNone {
		m.state = reminderHeld
		stopTimer(m.retry)
		m.changed.Broadcast()
	}
}

func (m *reminder) refused(reason string) {
	if m.state == reminderAsked {
		m.state = reminderRefused
		m.changed.Broadcast()
		m.room.b.cfg.Log.Warn("the cluster cannot wake a room, so its alarm runs only while it is loaded", "room", m.room.id, "reason", reason)
	}
	if m.state == reminderRefused {
		m.askAfter(holdRefusedPause)
	}
}

// await blocks until the node has answered, or returns ErrGone if the room leaves first. It takes room.mu.
func (m *reminder) await() error {
	mu := &m.room.mu
	mu.Lock()
	defer mu.Unlock()
	for m.want(); m.state < reminderRefused; {
		if m.stopped {
			return ErrGone
		}
		changed := m.changed.Next()
		mu.Unlock()
		<-changed
		mu.Lock()
	}
	return nil
}

// report tells the node the committed time soon.
func (m *reminder) report(at int64) {
	if m.time = at; m.reportTimer != nil || m.stopped {
		return
	}
	m.reportTimer = m.after(reportDelay, func() {
		m.reportTimer = nil
		if r := m.room; r.att != nil && r.att.tun.SupportsAlarms() {
			r.up.AlarmReport(m.time)
			r.att.scheduleFlush()
		}
	})
}

// resume repeats on a new tunnel what the old one's node has not answered, or has kept only in memory.
func (m *reminder) resume() {
	if m.state != reminderNone && !m.stopped {
		m.ask()
		m.report(m.time)
	}
}

// release sends RoomRelease. If known is set, the store certainly has the alarm of the last commit, and the room rests. Otherwise
// a held reminder has the room loaded again.
func (m *reminder) release(up tunnel.Uplink, known bool) {
	if known && (m.state != reminderNone || m.woken) && m.room.att.tun.SupportsAlarms() {
		up.AlarmRest(m.room.alarm.saved.Time)
	}
	m.stop()
	up.Release()
}

// ReminderPinned lets a room commit alarms.
func (att *attachment) ReminderPinned(id wire.RoomID, epoch wire.Epoch) {
	if r := att.b.findRoom(id, epoch); r != nil {
		r.withUplink(att, func(tunnel.Uplink) { r.alarm.reminder.held() })
	}
}

// AlarmRefused lets a room commit alarms without a reminder.
func (att *attachment) AlarmRefused(id wire.RoomID, epoch wire.Epoch, reason string) {
	if r := att.b.findRoom(id, epoch); r != nil {
		r.withUplink(att, func(tunnel.Uplink) { r.alarm.reminder.refused(reason) })
	}
}

// answerWakes tells the nodes that have woken the room that it is loaded. The caller holds room.mu.
func (rs *requestSet) answerWakes() {
	for _, q := range rs.open {
		if q.has(wire.RequestWake) {
			q.answerAtOnce(http.StatusNoContent, "", "")
		}
	}
}

// restRooms releases the empty rooms that have a reminder. After a shutdown, the cluster would otherwise load them all again.
func (b *Backend) restRooms() {
	rooms := slices.DeleteFunc(b.allRooms(), func(r *Room) bool {
		r.mu.Lock()
		rests := r.alarm.reminder.state == reminderHeld && len(r.sessions) == 0
		r.mu.Unlock()
		return !rests || r.Release() != nil
	})
	timeout := time.NewTimer(restTimeout)
	defer timeout.Stop()
	for _, r := range rooms {
		select {
		case <-r.finished:
		case <-timeout.C:
			return
		}
	}
}
