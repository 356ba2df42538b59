package crashes

import (
	"math"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file handles a call that its own backend has reported as blocking. That needs no search, so the first crash is a finding.

const (
	// timedOut is the value of Record.Findings after a Timeout. The record has no space for a flag, and older nodes read this value as
	// the longest refusal that they know.
	timedOut = math.MaxUint8
	// timeoutRefusal is how long calls are refused after a Timeout. It is long because each retry stops a whole backend.
	timeoutRefusal = 24 * time.Hour
)

// A Culprit names the function that has blocked a backend.
type Culprit struct {
	Room     wire.RoomID
	Function string
}

// A Timeout is a call that was still blocking its backend when the tunnel ended.
type Timeout struct {
	Culprit
	Call   Call
	Sender Call // for a client's reliable message, the join of its user
}

// Work returns the identity of a room's background work. Like a message, it has a number, so the next backend can skip it.
func Work(id uint64) Call {
	return Call{Handler: wire.HandlerWork, Source: [16]byte{1}, Index: id}
}

// AddTimeout makes a blocking call the cause of the report's crash. record is the room's record so far.
func (r *Report) AddTimeout(t Timeout, record Record, end End) {
	isRepeat := record.HasTimedOut() && !record.Lifted
	if !isRepeat {
		record = Record{Room: record.Room, Fatal: record.Fatal}
	}

	if isRepeat && slices.ContainsFunc(record.Fatal[:], t.Call.sharesEndpoint) {
		t.Call.Index = 0 // refuses the endpoint, whatever the arguments
	}

	record.Blames = min(record.Blames+1, maxBlames)
	record.markFatal(t.Call, end)
	if isRepeat && t.Sender.hasSource() { // a player who sees no response clicks again, so more such messages are queued
		record.markFatal(t.Sender, end)
	}

	// An alarm would be retried within seconds, so it is treated like a tick.
	record.Quarantined = !t.Call.hasSource() || record.Blames >= maxBlames
	record.AlarmCrashes, record.AlarmRuns = 0, 0
	record.Findings = timedOut
	record.Lifted = end.OnlySuspects
	record.clearSuspect()

	r.Records = []Record{record}
	r.Culprit = t.Culprit
}

// HasTimedOut reports whether the room's newest fatal call was a Timeout.
func (r *Record) HasTimedOut() bool { return r.Findings == timedOut }

// IsOldTimeout reports whether the record is only kept to recognize a repeated Timeout, and so needs no attention.
func (r *Record) IsOldTimeout(now time.Time) bool {
	return r.HasTimedOut() && !r.IsRefusing(now) && now.Sub(time.UnixMilli(r.At)) > TTL
}
