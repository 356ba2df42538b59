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
// A backend may be killed at any moment, so a call that runs in a crash is only a suspect. It is fatal if it also crashes the backend
// of its try, while no other suspect runs. Kills and pauses also hit a slow call by chance, so the time of that crash must fit too.

const (
	// Sudden is the time after a call's start in which the call is probably the cause of a crash.
	Sudden = 100 * time.Millisecond
	// promptly is like Sudden for a try, whose backend has already been up for much longer. It includes the time for a process to exit.
	promptly = 700 * time.Millisecond
	// Run times are stored in units of runTimeUnit. The run times of a fatal call differ by less than one part in sameRunTime.
	runTimeUnit = 10 * time.Millisecond
	sameRunTime = 5
	// maxChanceHits is the number of crashes in a row during one suspect that chance may explain. The probation doubles for each try.
	maxChanceHits = 4
	// backlogTime is how long a room takes for the calls that have waited for its try.
	backlogTime = 250 * time.Millisecond
	// tryWindow is the time after a try and the room's load in which the calls that have waited for them start.
	tryWindow = time.Second
	// Uptimes are stored in units of uptimeUnit. The uptimes of one bad deploy's backends differ by less than sameUptime.
	uptimeUnit = 100 * time.Millisecond
	sameUptime = time.Second
	// A crash during a handler counts as a blame only if that handler runs for at most one part in rare of the room's time.
	rare = 10
)

// End describes the end of a tunnel.
type End struct {
	At           time.Time      // when the backend crashed or fell silent
	Blocked      bool           // it fell silent
	UpSince      time.Time      // the argument of Case.TryAt for this backend
	Newest       wire.BackendID // the app's newest backend
	OnlySuspects bool           // no call is blamed or found to be fatal
}

// uptime returns how long the backend has been up, in uptimeUnit. It is 0 if that is unknown or very long.
func (e End) uptime() uint16 {
	if units := e.At.Sub(e.UpSince) / uptimeUnit; units > 0 && units <= math.MaxUint16 {
		return uint16(units)
	}
	return 0
}

// A roomAtCrash is a traced room at the moment of a crash.
type roomAtCrash struct {
	*room         // what it was running
	Case          // its Record becomes the new one
	logged Record // the record before the crash
}

// Crash returns the new records of the rooms that a crash of the backend concerns, the most probable cause first.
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
// is a possible cause. But if one of them is a try, only the doubtful calls count, which include every try.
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

// hasOutlastedSuspect reports whether the room has gone on after the try of a suspect that never came back, such as a request that
// nobody has repeated. Nothing clears such a suspect.
func (r *roomAtCrash) hasOutlastedSuspect(end End) bool {
	if !r.HasSuspect() || r.epoch == 0 || r.suspects(r.call) || r.looksFatal(end.At) {
		return false
	}
	wentOnTo := end.At
	if r.isRunning() {
		wentOnTo = r.began
	}
	return min(wentOnTo.Sub(r.TryAt(end.UpSince)), wentOnTo.Sub(r.since)) > *r.busyTime(wire.HandlerLoad)+tryWindow
}

// discountEarlierCrashes keeps the room's earlier crashes from counting against its other calls.
func (r *roomAtCrash) discountEarlierCrashes() {
	r.Crashes = 1
	if r.isRunning() && r.displacesSuspect() {
		r.clearSuspect()
	}
}

// displacesSuspect reports whether the room's call may become its suspect. A tick must not displace a message that waits for its try.
func (r *roomAtCrash) displacesSuspect() bool { return r.call.isRepeated() || !r.Suspect.isRepeated() }

// isInTry reports whether the room's call is the try of its suspect. If the room's calls have crashed backends by turns, any call that
// the next backend would repeat counts.
func (r *roomAtCrash) isInTry(end End) bool {
	isSuspected := r.suspects(r.call) || r.Crashes > 1 && r.call.isRepeated()
	return r.isRunning() && isSuspected && !end.OnlySuspects && !r.began.Before(r.TryAt(end.UpSince))
}

// mayBeBadDeploy reports whether the backend has lived about as long as the backend of the suspect's last crash. That points to the
// deploy, because a fatal call that starts later also crashes later.
func (r *roomAtCrash) mayBeBadDeploy(end End) bool {
	// A request need not start later, because its client may repeat it after a fixed pause.
	if r.call.Handler == wire.HandlerRequest {
		return false
	}
	difference := (time.Duration(end.uptime()) - time.Duration(r.Uptime)) * uptimeUnit
	return r.Uptime != 0 && difference.Abs() < sameUptime && !r.looksFatal(end.At)
}

// mayBeChance reports whether the backend has ended at a moment of the try that does not point to it. A fatal call ends its backends at
// its start, or after the same time in each run. A backend that falls silent later may only have paused.
func (r *roomAtCrash) mayBeChance(end End) bool {
	if r.Crashes >= maxChanceHits || slices.ContainsFunc(r.Fatal[:], r.call.repeats) {
		return false
	}
	if end.Blocked {
		return !r.hasBlocked(end)
	}

	ranFor, earlier := end.At.Sub(r.began), time.Duration(r.RunTime)*runTimeUnit
	return ranFor >= promptly && (ranFor-earlier).Abs() >= ranFor/sameRunTime
}

// suspect records that the room's call was running in a crash.
func (r *roomAtCrash) suspect(rank int, end End, blocked bool) {
	r.setSuspect(r.call, rank, end, blocked)
	if ranFor := end.At.Sub(r.began); ranFor >= promptly/2 { // see Record.RunTime
		r.RunTime = uint16(min(ranFor/runTimeUnit, math.MaxUint16))
	}
}

// isDoubtful reports whether earlier crashes point to the room's call, or whether the call has waited behind a suspect and so has not
// been tried either.
func (r *roomAtCrash) isDoubtful(now time.Time) bool {
	hasJustWaited := r.hadSuspect && now.Sub(r.since) < backlogTime
	return r.suspects(r.call) || (r.Crashes > 1 || r.HasFatalCall() || hasJustWaited) && r.call.isRepeated()
}

// failTry marks the call of a try as fatal. A call other than the suspect has no earlier crash against it, so the finding then names
// only its handler, which quarantines the room.
func (r *roomAtCrash) failTry(end End) {
	fatal := r.call
	if !r.suspects(fatal) && fatal.hasSource() {
		fatal = Call{Handler: fatal.Handler}
	}
	r.suspect(0, end, r.hasBlocked(end))
	r.blame()
	r.markFatal(fatal, end)
}

// suspectAll makes suspects of the rooms' calls, of which the one that started last comes first.
func suspectAll(rooms []*roomAtCrash, end End) {
	for i, r := range rooms {
		if r.displacesSuspect() {
			rank := i * lastRank / max(len(rooms)-1, 1)
			blocked := i == 0 && r.hasBlocked(end)
			r.suspect(rank, end, blocked)
		}
	}
}

// blameIfSudden counts a crash just after the start of the room's call. A handler that crashes only now and then passes each try, so
// its crashes add up instead.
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

// looksFatal reports whether the room's call is probably the cause of a crash at the given time.
func (r *room) looksFatal(now time.Time) bool {
	return r.isRunning() && now.Sub(r.began) < Sudden && r.runsRarely(now)
}

// hasBlocked reports whether the backend fell silent just after the start of the room's call.
func (r *room) hasBlocked(end End) bool { return end.Blocked && end.At.Sub(r.began) < Sudden }

// runsRarely reports whether a backend that is killed at a random moment is unlikely to be running the handler of the room's call.
func (r *room) runsRarely(now time.Time) bool {
	return *r.busyTime(r.call.Handler)*rare <= now.Sub(r.since)
}

// noteUninvolved updates a room that the crash does not point to. A finding in another room shortens its probation, but does not
// end it. If a deploy has broken many rooms, each finding would otherwise let all the others crash a backend again.
func (r *roomAtCrash) noteUninvolved(isOtherFatal bool) {
	if isOtherFatal {
		r.Crashes = min(r.Crashes, 1)
	}
	if !r.HasFatalCall() && !r.HasSuspect() { // only crashes in a row count
		r.Blames = 0
	}
}
