package crashes

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file draws the conclusions from a crash.
//
// One crash proves little, because a backend may be killed at any moment. A call is guilty if it was running in two crashes, and
// the second points to it. An alarm needs only one, because it loses nothing but one of its runs.

const (
	// sudden is the time after a call's start in which a crash is probably its doing.
	sudden = 100 * time.Millisecond
	// slowExit is how long a process on a busy machine may take to end.
	slowExit = 500 * time.Millisecond
	// settled is how long a call must have run without harm to be excused from another call's sudden crash.
	settled = 500 * time.Millisecond
	// slow is the time after which a suspect cannot expect to run alone.
	slow = 800 * time.Millisecond
	// rare is the inverse of the largest share of its time that a handler may run, if a crash during it is to count as a blame.
	rare = 10
)

// End describes the end of a tunnel.
type End struct {
	At       time.Time      // when the backend crashed or fell silent
	Untraced bool           // rooms that do not report their calls had messages or requests in flight
	Version  string         // the backend's version
	Newest   wire.BackendID // the app's newest backend
}

// Crash returns the new records of the rooms that a crash of the backend concerns, the most probable cause first.
func (t *Trace) Crash(end End) []Record {
	calls := slices.DeleteFunc(slices.Collect(maps.Values(t.rooms)), func(r *room) bool { return r.state != running })
	slices.SortFunc(calls, func(a, b *room) int { return cmp.Compare(b.order, a.order) })
	cause := causeAmong(calls, end)
	blamed := cause
	if blamed == nil && len(calls) > 0 && end.At.Sub(calls[0].began) < sudden {
		blamed = calls[0]
	}
	isProven := cause != nil && cause.runsSuspect()

	var records []Record
	for rank, r := range calls {
		record := r.Record
		record.accuse(r.call, rank)
		if r == blamed && r.call.Handler != wire.HandlerAlarm && (isProven || r.runsRarely(end.At)) {
			record.Blames = min(record.Blames+1, maxBlames)
		}
		isCause := r == cause && (isProven || r.call.Handler == wire.HandlerAlarm)
		hasLastBlame := record.Blames > r.Blames && record.Blames == maxBlames
		switch {
		case isCause, hasLastBlame:
			record.convict(end)
			records = slices.Insert(records, 0, record)
			continue
		case isProven:
			record.acquit()
		default:
			record.RanOn = VersionHash(end.Version)
		}
		records = append(records, record)
	}
	return append(records, t.idleRecords()...)
}

// idleRecords returns the changed records of the rooms that were running no call.
func (t *Trace) idleRecords() (records []Record) {
	for _, r := range t.rooms {
		record := r.Record
		if !record.IsGuilty() && record.Crashes == 0 { // only crashes in a row count
			record.Blames = 0
		}
		if r.state != running && record != r.logged {
			records = append(records, record)
		}
	}
	return records
}

// runsRarely reports whether a backend that is killed at a random moment is unlikely to be running the handler of the room's call.
func (r *room) runsRarely(now time.Time) bool {
	return *r.busyTime(r.call.Handler)*rare <= now.Sub(r.since)
}

// causeAmong returns the room that a crash points to, or nil. The call that started last is the first in calls.
func causeAmong(calls []*room, end End) *room {
	if len(calls) == 0 {
		return nil
	}
	last := calls[0]
	isSudden := end.At.Sub(last.began) < sudden
	if len(calls) == 1 {
		if isSudden || !end.Untraced || last.isKnown() {
			return last
		}
		return nil
	}
	known := slices.DeleteFunc(slices.Clone(calls), func(r *room) bool { return !r.isKnown() })
	wasLastBefore := len(known) == 1 && last.runsSuspect() && last.Rank == 0
	if isSudden && last.began.Sub(calls[1].began) > settled || wasLastBefore && end.At.Sub(last.began) < slowExit {
		return last
	}
	if len(known) == 1 && (end.At.Sub(known[0].began) > slow || known[0].needsNoTurn(last)) {
		return known[0]
	}
	if isSudden && last.call.Handler == wire.HandlerAlarm {
		return last
	}
	return nil
}

// isKnown reports whether the room's call was running in an earlier crash. That includes the earlier runs of an alarm.
func (r *room) isKnown() bool {
	return r.runsSuspect() || r.call.Handler == wire.HandlerAlarm && r.FailedAlarm() != 0
}

// needsNoTurn reports whether a known call is guilty of a crash although calls that are not known were running too. last has started
// last. It may have started while the process was already exiting.
func (r *room) needsNoTurn(last *room) bool {
	repeatsItsCrash := r.call == r.Guilty[0] && last.began.Sub(r.began) < sudden
	return repeatsItsCrash || r.Crashes > 2 || r.call.Handler == wire.HandlerAlarm
}
