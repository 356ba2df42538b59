package crashes

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file decides which room's call, if any, is to blame for the crash of a backend.
//
// A backend may be killed at any moment, so a call that runs in a crash is only a suspect. It is fatal if its next run, its try, also
// crashes a backend while no other suspect runs. Kills and pauses also hit a slow call by chance, so the time of that crash must fit too.

const (
	// Sudden is how soon after a call's start a crash must come for that call to be its probable cause.
	Sudden = 100 * time.Millisecond
	// promptly is how soon after the start of a suspect's next run a crash must come to be no coincidence. It exceeds Sudden, because that
	// backend has already been up for much longer, and it includes the time for a process to exit.
	promptly = 700 * time.Millisecond
	// Record.RunTime counts in runTimeUnit. Two crashes came at the same point of a call if its run times differ by less than one part in
	// sameRunTime.
	runTimeUnit = 10 * time.Millisecond
	sameRunTime = 5
	// maxChanceHits is how many crashes in a row during a suspect call may be coincidences. After that, their timing is no excuse.
	maxChanceHits = 4
	// backlogTime is how long after the start of a room's trace its calls are assumed to have waited behind its suspect call.
	backlogTime = 250 * time.Millisecond
	// tryWindow is how soon a suspect call should start once it may run and its room is loaded. After that, it is assumed that nobody
	// will repeat the call.
	tryWindow = time.Second
	// Record.Uptime counts in uptimeUnit. If two backends crash at uptimes that differ by less than sameUptime, a bad deploy may be the
	// cause instead of a call.
	uptimeUnit = 100 * time.Millisecond
	sameUptime = time.Second
	// A sudden crash counts against a call only if its handler runs for at most one part in rare of the room's time.
	rare = 10
)

// End describes when and how a backend has crashed or fallen silent, and whether [Trace.Crash] may blame a call for it.
type End struct {
	At           time.Time      // when the backend crashed or fell silent
	Blocked      bool           // it fell silent
	UpSince      time.Time      // the argument of Case.TryAt for this backend
	Newest       wire.BackendID // the app's newest backend
	OnlySuspects bool           // no call is blamed or found to be fatal
}

// uptime returns how long the backend had been up when it ended, in uptimeUnit. It is 0 if that is unknown or overflows a uint16.
func (e End) uptime() uint16 {
	if units := e.At.Sub(e.UpSince) / uptimeUnit; units > 0 && units <= math.MaxUint16 {
		return uint16(units)
	}
	return 0
}

// A roomAtCrash joins what a room was running at a crash with its earlier record, from which Trace.Crash derives the new record.
type roomAtCrash struct {
	*room         // what it was running
	Case          // its Record becomes the new one
	logged Record // the record before the crash
}

// Crash decides which of the calls that were running in a backend's crash become suspects, or whether one is now known to be fatal. It
// returns the new records of the rooms that the crash concerns, the most probable cause first.
func (t *Trace) Crash(end End, lookup func(wire.RoomID) Case) (records []Record) {
	rooms := t.latestCallFirst(lookup)
	for _, r := range rooms {
		if r.hasOutlastedSuspect(end) {
			r.discountEarlierCrashes()
		}
	}

	causes, others := splitPossibleCauses(rooms, end)
	isProven := len(causes) == 1 && causes[0].isInTry(end) && !causes[0].mayBeBadDeploy(end) && !causes[0].mayBeChance(end)
	if isProven {
		causes[0].failTry(end)
	} else if len(causes) > 0 {
		suspectAll(causes, end)
		causes[0].blameIfSudden(end)
	}
	for _, r := range causes {
		records = append(records, r.Record)
	}

	for _, r := range others {
		r.noteUninvolved(isProven)
		if r.Record != r.logged || r.HasSuspect() { // a suspect must wait anew
			records = append(records, r.Record)
		}
	}
	return records
}

// latestCallFirst returns the traced rooms with their cases, in the reverse order of the starts of their last calls.
func (t *Trace) latestCallFirst(lookup func(wire.RoomID) Case) (rooms []*roomAtCrash) {
	for id, r := range t.rooms {
		c := lookup(id)
		rooms = append(rooms, &roomAtCrash{room: r, Case: c, logged: c.Record})
	}
	slices.SortFunc(rooms, func(a, b *roomAtCrash) int { return cmp.Compare(b.order, a.order) })
	return rooms
}

// splitPossibleCauses separates the rooms whose call may have caused the crash from the others, and keeps their order. Any running call
// is a possible cause. But if one of them is a suspect's next run, only the calls for which isDoubtful holds count, including that one.
func splitPossibleCauses(rooms []*roomAtCrash, end End) (causes, others []*roomAtCrash) {
	hasTry := slices.ContainsFunc(rooms, func(r *roomAtCrash) bool { return r.isInTry(end) })
	for _, r := range rooms {
		if r.isRunning() && (!hasTry || r.isDoubtful(end.At)) {
			causes = append(causes, r)
		} else {
			others = append(others, r)
		}
	}
	return causes, others
}

// hasOutlastedSuspect reports whether the room has kept running well past the time at which its suspect call should have run again.
// That happens with a request that nobody repeats. Such a suspect is never cleared, because its call never ends.
func (r *roomAtCrash) hasOutlastedSuspect(end End) bool {
	if !r.HasSuspect() || r.epoch == 0 || r.suspects(r.call) || r.looksFatal(end.At) {
		return false
	}
	wentOnTo := end.At
	if r.isRunning() {
		wentOnTo = r.began
	}
	return min(wentOnTo.Sub(r.TryAt(end.UpSince)), wentOnTo.Sub(r.since)) > r.busyTime(wire.HandlerLoad)+tryWindow
}

// discountEarlierCrashes resets the room's count of crashes in a row to 1, so that earlier crashes do not count against its other calls.
// If the running call may replace the recorded suspect, it clears that suspect and the count altogether.
func (r *roomAtCrash) discountEarlierCrashes() {
	r.Crashes = 1
	if r.isRunning() && r.displacesSuspect() {
		r.clearSuspect()
	}
}

// displacesSuspect reports whether the room's running call may replace its recorded suspect. A call that no backend repeats, such as a
// tick, must not replace one that waits to be repeated, such as a message.
func (r *roomAtCrash) displacesSuspect() bool { return r.call.isRepeated() || !r.Suspect.isRepeated() }

// isInTry reports whether the room is running its suspect call again, after the required wait. If several crashes in a row have hit the
// room's calls, any call that the next backend would repeat counts.
func (r *roomAtCrash) isInTry(end End) bool {
	isSuspected := r.suspects(r.call) || r.Crashes > 1 && r.call.isRepeated()
	return r.isRunning() && isSuspected && !end.OnlySuspects && !r.began.Before(r.TryAt(end.UpSince))
}

// mayBeBadDeploy reports whether the backend has lived about as long as the backend of the suspect's last crash. That points to the
// deploy, because a fatal call that starts later also crashes later. It is false for a request, and for a call that looks fatal itself.
func (r *roomAtCrash) mayBeBadDeploy(end End) bool {
	// For a request, never blame the deploy. A request need not start later, because its client may repeat it after a fixed pause.
	if r.call.Handler == wire.HandlerRequest {
		return false
	}
	difference := (time.Duration(end.uptime()) - time.Duration(r.Uptime)) * uptimeUnit
	return r.Uptime != 0 && difference.Abs() < sameUptime && !r.looksFatal(end.At)
}

// mayBeChance reports whether the timing of a crash during a suspect's next run suggests a coincidence. A fatal call ends its backends at
// its start, or after the same time in each run. A backend that falls silent later may only have paused. The result is always false after
// maxChanceHits crashes in a row, and for a call that was found fatal before.
func (r *roomAtCrash) mayBeChance(end End) bool {
	if r.Crashes >= maxChanceHits || slices.ContainsFunc(r.Fatal[:], r.call.repeats) {
		return false
	}
	if end.Blocked {
		return !r.hasBlocked(end)
	}

	ranFor := end.At.Sub(r.began)
	earlier := time.Duration(r.RunTime) * runTimeUnit
	return ranFor >= promptly && (ranFor-earlier).Abs() >= ranFor/sameRunTime
}

// suspect makes the room's running call its suspect, with the given rank, and counts one more crash in a row. It also records how long
// the call had run, unless that was short.
func (r *roomAtCrash) suspect(rank int, end End, blocked bool) {
	r.setSuspect(r.call, rank, end, blocked)
	if ranFor := end.At.Sub(r.began); ranFor >= promptly/2 { // see Record.RunTime
		r.RunTime = uint16(min(ranFor/runTimeUnit, math.MaxUint16))
	}
}

// isDoubtful reports whether the room's running call stays a possible cause of a crash even though a suspect was running again. That is so
// if earlier crashes point to the call, or if it has just waited behind its room's suspect, and so has not had a run of its own either.
func (r *roomAtCrash) isDoubtful(now time.Time) bool {
	hasJustWaited := r.hadSuspect && now.Sub(r.since) < backlogTime
	return r.suspects(r.call) || (r.Crashes > 1 || r.HasFatalCall() || hasJustWaited) && r.call.isRepeated()
}

// failTry counts a crash during the next run of the room's suspect against the room, and marks the running call as fatal. If a request's
// endpoint has crashed a backend with other arguments too, the whole endpoint is fatal. For any other message, join or request that is not
// the suspect, only the handler is recorded as fatal, which quarantines the room.
func (r *roomAtCrash) failTry(end End) {
	isVariant := func(earlier Call) bool { return r.call.sharesEndpoint(earlier) && r.call != earlier }
	fatal := r.call
	if isVariant(r.Suspect) || slices.ContainsFunc(r.Fatal[:], isVariant) {
		fatal.Index = 0
	} else if !r.suspects(fatal) && fatal.hasSource() {
		fatal = Call{Handler: fatal.Handler}
	}
	r.suspect(0, end, r.hasBlocked(end))
	if fatal.hasSource() {
		r.Suspect = fatal // any request to a fatal endpoint is its next try
	}
	r.blame()
	r.markFatal(fatal, end)
}

// suspectAll records each room's running call as its suspect, unless that call must not replace an earlier suspect. It ranks them so that
// the call that started last runs again first.
func suspectAll(rooms []*roomAtCrash, end End) {
	for i, r := range rooms {
		if r.displacesSuspect() {
			rank := i * lastRank / max(len(rooms)-1, 1)
			blocked := i == 0 && r.hasBlocked(end)
			r.suspect(rank, end, blocked)
		}
	}
}

// blameIfSudden counts a crash against the room if it came just after the start of a call whose handler rarely runs, unless
// end.OnlySuspects is set. At maxBlames, a call that no backend repeats, such as a tick, is marked as fatal. That catches a handler that
// crashes only now and then, and so passes each single try.
func (r *roomAtCrash) blameIfSudden(end End) {
	if end.OnlySuspects || !r.looksFatal(end.At) {
		return
	}
	r.blame()
	if r.Blames >= maxBlames && !r.call.isRepeated() {
		r.Suspect = r.call
		r.markFatal(r.call, end)
	}
}

func (r *roomAtCrash) blame() {
	if r.call.Handler != wire.HandlerAlarm { // its failed runs count instead
		r.Blames = min(r.Blames+1, maxBlames)
	}
}

// looksFatal reports whether the room's running call is probably the cause of a crash at the given time: it has started less than Sudden
// before, and its handler runs too rarely to be hit by chance.
func (r *room) looksFatal(now time.Time) bool {
	return r.isRunning() && now.Sub(r.began) < Sudden && r.runsRarely(now)
}

// hasBlocked reports whether the backend fell silent just after the start of the room's call.
func (r *room) hasBlocked(end End) bool { return end.Blocked && end.At.Sub(r.began) < Sudden }

// runsRarely reports whether the handler of the room's call has run for at most a tenth of the traced time. A backend that is killed at
// a random moment is then unlikely to be running it.
func (r *room) runsRarely(now time.Time) bool {
	return r.busyTime(r.call.Handler)*rare <= now.Sub(r.busySince)
}

// noteUninvolved updates the record of a room that has not caused the crash. It resets the room's blames if the room has neither a suspect
// nor a fatal call. If another room's call was found fatal, it lowers the count of crashes to 1, so that this room's suspect gets the
// shortest wait. The suspect still waits: if a deploy has broken many rooms, each finding would otherwise let all others crash a backend.
func (r *roomAtCrash) noteUninvolved(isOtherFatal bool) {
	if isOtherFatal {
		r.Crashes = min(r.Crashes, 1)
	}
	if !r.HasFatalCall() && !r.HasSuspect() { // only crashes in a row count
		r.Blames = 0
	}
}
