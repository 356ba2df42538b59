package crashes

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file draws the conclusions from a crash.
//
// A backend may be killed at any moment, so a call that runs in a crash is only a suspect. It is guilty if it also crashes the backend
// of its try, while no other suspect runs.

const (
	// sudden is the time after a call's start in which a crash is probably its doing.
	sudden = 100 * time.Millisecond
	// backlogTime is how long a room takes for the calls that have waited for its try.
	backlogTime = 250 * time.Millisecond
	// tryWindow is the time after a try and the room's load in which the calls that have waited for them start.
	tryWindow = time.Second
	// Uptimes count in uptimeUnit. Those of one bad deploy's backends differ by less than sameUptime.
	uptimeUnit = 100 * time.Millisecond
	sameUptime = time.Second
	// rare is the inverse of the largest share of its time that a handler may run, if a crash during it is to count as a blame.
	rare = 10
)

// End describes the end of a tunnel.
type End struct {
	At         time.Time      // when the backend crashed or fell silent
	Blocked    bool           // it fell silent
	UpSince    time.Time      // the argument of Case.TryAt for this backend
	Newest     wire.BackendID // the app's newest backend
	NoVerdicts bool           // calls only become suspects
}

// uptime returns how long the backend has been up, in uptimeUnit. It is 0 if that is unknown or very long.
func (e End) uptime() uint16 {
	if units := e.At.Sub(e.UpSince) / uptimeUnit; units > 0 && units <= math.MaxUint16 {
		return uint16(units)
	}
	return 0
}

// A witness is a traced room at the moment of a crash.
type witness struct {
	*room
	Case
	logged    Record // the record before the crash
	isAccused bool
}

// Crash returns the new records of the rooms that a crash of the backend concerns, the most probable cause first.
func (t *Trace) Crash(end End, lookup func(wire.RoomID) Case) (records []Record) {
	var all, running, tried []*witness
	for id, r := range t.rooms {
		c := lookup(id)
		all = append(all, &witness{room: r, Case: c, logged: c.Record})
	}
	slices.SortFunc(all, func(a, b *witness) int { return cmp.Compare(b.order, a.order) })
	for _, w := range all {
		if w.hasOutlastedSuspect(end) {
			w.endRow()
		}
		if w.isRunning() {
			running = append(running, w)
		}
		if w.isRunning() && w.isOnTrial(end) {
			tried = append(tried, w)
		}
	}

	accused := running
	if len(tried) > 0 {
		accused = slices.DeleteFunc(slices.Clone(running), func(w *witness) bool { return !w.isKnown(end.At) })
	}
	isProven := len(tried) == 1 && len(accused) == 1 && !tried[0].mayBeBadDeploy(end)
	if isProven {
		accused[0].convictTried(end)
	} else {
		accuseAll(accused, end)
	}
	for _, w := range accused {
		w.isAccused = true
		records = append(records, w.Record)
	}
	for _, w := range all {
		if w.isAccused {
			continue
		}
		w.excuse(isProven)
		if w.Record != w.logged || w.HasSuspect() { // a suspect must wait anew
			records = append(records, w.Record)
		}
	}
	return records
}

// hasOutlastedSuspect reports whether the room has gone on after the try of a suspect that never came back, such as a request that
// nobody has repeated. Nothing acquits such a suspect.
func (w *witness) hasOutlastedSuspect(end End) bool {
	if !w.HasSuspect() || w.epoch == 0 || w.suspects(w.call) || w.looksFatal(end.At) {
		return false
	}
	wentOnTo := end.At
	if w.isRunning() {
		wentOnTo = w.began
	}
	return min(wentOnTo.Sub(w.TryAt(end.UpSince)), wentOnTo.Sub(w.since)) > *w.busyTime(wire.HandlerLoad)+tryWindow
}

// endRow keeps the room's earlier crashes from counting against its other calls.
func (w *witness) endRow() {
	w.Crashes = 1
	if w.isRunning() && w.displacesSuspect() {
		w.dropSuspicion()
	}
}

// displacesSuspect reports whether the room's call may become its suspect. A tick must not displace a message that waits for its try.
func (w *witness) displacesSuspect() bool { return w.call.isRepeated() || !w.Suspect.isRepeated() }

// isOnTrial reports whether the room's call is the try of its suspect. If the room's calls have crashed backends by turns, any call that
// the next backend would repeat counts.
func (w *witness) isOnTrial(end End) bool {
	isSuspected := w.suspects(w.call) || w.Crashes > 1 && w.call.isRepeated()
	return isSuspected && !end.NoVerdicts && !w.began.Before(w.TryAt(end.UpSince))
}

// mayBeBadDeploy reports whether the backend has lived as long as that of the suspect's last crash. A guilty call that starts later
// also crashes later. A request need not start later, because its client may repeat it after a fixed pause.
func (w *witness) mayBeBadDeploy(end End) bool {
	if w.call.Handler == wire.HandlerRequest {
		return false
	}
	difference := (time.Duration(end.uptime()) - time.Duration(w.Uptime)) * uptimeUnit
	return w.Uptime != 0 && difference.Abs() < sameUptime && !w.looksFatal(end.At)
}

// isKnown reports whether earlier crashes speak against the room's call, or it has waited behind a suspect and is as untried.
func (w *witness) isKnown(now time.Time) bool {
	hasJustWaited := w.hadSuspect && now.Sub(w.since) < backlogTime
	return w.suspects(w.call) || (w.Crashes > 1 || w.IsGuilty() || hasJustWaited) && w.call.isRepeated()
}

// convictTried convicts the call of a try. Another call than the suspect has no earlier crash against it, so its room takes the verdict.
func (w *witness) convictTried(end End) {
	guilty := w.call
	if !w.suspects(guilty) && guilty.hasSource() {
		guilty = Call{Handler: guilty.Handler}
	}
	w.accuse(w.call, 0, end, w.hasBlocked(end))
	w.blame()
	w.convict(guilty, end)
}

// accuseAll makes suspects of calls, of which the one that started last comes first.
func accuseAll(calls []*witness, end End) {
	for i, w := range calls {
		if w.displacesSuspect() {
			w.accuse(w.call, i*lastRank/max(len(calls)-1, 1), end, i == 0 && w.hasBlocked(end))
		}
	}
	if len(calls) == 0 || end.NoVerdicts {
		return
	}
	// A handler that crashes only now and then passes each try, so its crashes add up instead.
	if last := calls[0]; last.looksFatal(end.At) {
		last.blame()
		if last.Blames >= maxBlames && !last.call.isRepeated() {
			last.Suspect = last.call
			last.convict(last.call, end)
		}
	}
}

func (w *witness) blame() {
	if w.call.Handler != wire.HandlerAlarm { // its failed runs count instead
		w.Blames = min(w.Blames+1, maxBlames)
	}
}

// looksFatal reports whether a crash at the given time is probably the doing of the room's call.
func (r *room) looksFatal(now time.Time) bool {
	return r.isRunning() && now.Sub(r.began) < sudden && r.runsRarely(now)
}

// hasBlocked reports whether the backend fell silent just after the start of the room's call.
func (r *room) hasBlocked(end End) bool { return end.Blocked && end.At.Sub(r.began) < sudden }

// runsRarely reports whether a backend that is killed at a random moment is unlikely to be running the handler of the room's call.
func (r *room) runsRarely(now time.Time) bool {
	return *r.busyTime(r.call.Handler)*rare <= now.Sub(r.since)
}

// excuse updates a room that the crash does not point to. Another room's verdict shortens its probation, but does not end it. If a
// deploy has made many rooms guilty, each verdict would otherwise let all the others crash a backend again.
func (w *witness) excuse(isOtherGuilty bool) {
	if isOtherGuilty {
		w.Crashes = min(w.Crashes, 1)
	}
	if !w.IsGuilty() && !w.HasSuspect() { // only crashes in a row count
		w.Blames = 0
	}
}
