package usage

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/trunkline-edge/trunkline/admin"
)

// A loggedEvent has the keyed hash of its user, room or backend. The upper half of the hash identifies a user in a sample. The
// lower half decides whether the log keeps the event on a day that exceeds its budget.
type loggedEvent struct {
	admin.Event
	hash uint64
}

// fields lists the stored fields, in their order. The record's key has the app, and Text follows from the other fields.
func (e *loggedEvent) fields() (texts [14]*string, integers [2]*uint64, decimals [4]*float64) {
	texts = [...]*string{
		&e.Kind, &e.User, &e.Name, &e.SessionID, &e.Client, &e.Transport, &e.Room, &e.RoomName, &e.Backend, &e.Previous,
		(*string)(&e.Cause), &e.NodeID, &e.Reason, &e.Fault,
	}
	return texts, [...]*uint64{&e.Epoch, &e.Code}, [...]*float64{&e.RTTMillis, &e.LossPercent, &e.JoinMillis, &e.WaitedMillis}
}

func (e *loggedEvent) encode(to *encoder) {
	to.fixed(e.hash)
	to.fixed(uint64(e.Time.UnixNano()))
	to.text(e.Region)
	to.text(strings.ToLower(e.Name)) // lets a search skip chunks without decoding them
	texts, integers, decimals := e.fields()
	for _, s := range texts {
		to.text(*s)
	}
	for _, n := range integers {
		to.number(*n)
	}
	for _, f := range decimals {
		to.number(uint64(math.Round(max(*f, 0) * 1000)))
	}
}

func (e *loggedEvent) decode(from *decoder) {
	*e = loggedEvent{hash: from.fixed()}
	e.Time, e.Region = timeOf(from.fixed()), from.text()
	from.text() // skip the lowercase name
	texts, integers, decimals := e.fields()
	for _, s := range texts {
		*s = from.text()
	}
	for _, n := range integers {
		*n = from.number()
	}
	for _, f := range decimals {
		*f = float64(from.number()) / 1000
	}
}

// decodeEvents iterates over the well-formed events of a chunk. It reuses the event.
func decodeEvents(data []byte) iter.Seq[*loggedEvent] {
	return func(yield func(*loggedEvent) bool) {
		d, e := &decoder{b: data}, &loggedEvent{}
		for d.more() {
			if e.decode(d); d.err != nil || !yield(e) {
				return
			}
		}
	}
}

// describe returns the value of Event.Text.
func describe(e *admin.Event) string {
	room, backend := cmp.Or(e.RoomName, e.Room), cmp.Or(e.Backend, "(unknown)")
	reason := capitalize(e.Reason)
	switch e.Kind {
	case admin.EventJoined:
		return fmt.Sprintf("Joined room %s at node %s over %s.", room, e.NodeID, e.Transport)
	case admin.EventRefused:
		return fmt.Sprintf("Refused at node %s. %s (code %d).", e.NodeID, reason, e.Code)
	case admin.EventHeld:
		return fmt.Sprintf("Held, because backend %s stopped serving room %s. The client stayed connected.", backend, room)
	case admin.EventMoved:
		return fmt.Sprintf("Continued on backend %s after %s. The room had left %s, because %s.",
			backend, formatWait(e), cmp.Or(e.Previous, "its backend"), e.Cause.Sentence())
	case admin.EventContinued:
		return fmt.Sprintf("Continued on the same backend after %s.", formatMillis(e.WaitedMillis))
	case admin.EventUnserved:
		return fmt.Sprintf("Waited %s in room %s. The connection ended before a backend accepted the session again.", formatWait(e), room)
	case admin.EventResumed:
		return fmt.Sprintf("Resumed room %s at node %s over %s.", room, e.NodeID, e.Transport)
	case admin.EventRTTChanged:
		return fmt.Sprintf("The round trip changed to %s.", formatMillis(e.RTTMillis))
	case admin.EventDisconnected:
		return fmt.Sprintf("Disconnected from node %s. %s (code %d).", e.NodeID, reason, e.Code)
	case admin.EventLeft:
		return fmt.Sprintf("Left room %s. %s (code %d).", room, reason, e.Code)
	case admin.EventRoomAssigned:
		return fmt.Sprintf("Room %s was assigned to backend %s.", room, backend)
	case admin.EventRoomUnassigned:
		if since := time.Duration(e.WaitedMillis) * time.Millisecond; since >= time.Second {
			return fmt.Sprintf("Room %s had lost backend %s %v earlier, because %s.", room, backend, since.Round(time.Second), e.Cause.Sentence())
		}
		return fmt.Sprintf("Room %s left backend %s, because %s.", room, backend, e.Cause.Sentence())
	case admin.EventBackendAttached:
		return fmt.Sprintf("Backend %s attached to node %s.", backend, e.NodeID)
	case admin.EventBackendEnded:
		return fmt.Sprintf("Backend %s ended, because %s.", backend, e.Cause.Sentence())
	case admin.EventLimited:
		return "The log omits the remaining events of this minute, because there were too many."
	}
	return e.Kind
}

func capitalize(s string) string {
	_, size := utf8.DecodeRuneInString(s)
	return strings.ToUpper(s[:size]) + s[size:]
}

func formatWait(e *admin.Event) string {
	if e.Cause.IsTimeout() {
		return "more than " + formatMillis(e.WaitedMillis)
	}
	return formatMillis(e.WaitedMillis)
}

func formatMillis(millis float64) string {
	if millis >= 1000 {
		return fmt.Sprintf("%.1f s", millis/1000)
	}
	return fmt.Sprintf("%.0f ms", math.Ceil(millis))
}

func timeOf(nanos uint64) time.Time { return time.Unix(0, int64(nanos)).UTC() }

// nanosOf clamps t to the range of a record's key.
func nanosOf(t time.Time) uint64 { return uint64(max(t.Sub(time.Unix(0, 0)), 0)) }

func dayOf(nanos uint64) uint64 { return nanos - nanos%uint64(day) }
