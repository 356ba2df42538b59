package wire

import (
	"encoding/binary"
	"math"
	"time"
)

// Activity is what a backend has measured in one of its rooms. It is the User of a TraceActivity frame: each field in order as a
// u64, with durations in microseconds. Later versions may append fields.
type Activity struct {
	// These describe the last few seconds of the room's game loop, or of its fastest one.
	Interval time.Duration // between two ticks, as the room has asked for; 0 without a game loop
	Ticks    uint64        // how many have run within Span
	Span     time.Duration // 0 until the first tick is due
	Busy     time.Duration // the time that those ticks took

	// These describe the failures of handlers after which the room has gone on, since it was loaded.
	Errors      uint64
	LastHandler Handler
	SinceLast   time.Duration
}

const activitySize = 7 * 8

// Append appends the encoded activity to dst.
func (a *Activity) Append(dst []byte) []byte {
	micros := func(d time.Duration) uint64 { return uint64(max(d.Microseconds(), 0)) }
	for _, field := range []uint64{micros(a.Interval), a.Ticks, micros(a.Span), micros(a.Busy), a.Errors, uint64(a.LastHandler), micros(a.SinceLast)} {
		dst = binary.BigEndian.AppendUint64(dst, field)
	}
	return dst
}

// Decode parses an activity. It returns ErrField if b is too short, as it is for a room that the backend does not have.
func (a *Activity) Decode(b []byte) error {
	if len(b) < activitySize {
		return ErrField
	}
	field := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	duration := func(i int) time.Duration { return time.Duration(min(field(i), math.MaxInt64/1000)) * time.Microsecond }
	*a = Activity{
		Interval: duration(0), Ticks: field(1), Span: duration(2), Busy: duration(3),
		Errors: field(4), LastHandler: Handler(min(field(5), math.MaxUint16)), SinceLast: duration(6),
	}
	return nil
}
