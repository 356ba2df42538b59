package crashes

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestFindingNeedsATryBesideNoOtherSuspect(t *testing.T) {
	load, tick := Call{Handler: wire.HandlerLoad}, Call{Handler: wire.HandlerDo}
	message := Call{Handler: wire.HandlerMessage, Source: [16]byte{1}, Index: 1}
	for name, c := range map[string]struct {
		startsAfter  time.Duration
		other        Record
		otherCall    Call
		onlySuspects bool
		isFatal      bool
	}{
		"alone":                        {startsAfter: probation, isFatal: true},
		"beside a harmless call":       {startsAfter: probation, otherCall: message, isFatal: true},
		"beside a suspect's neighbour": {startsAfter: probation, other: Record{Suspect: message, Crashes: 1}, otherCall: tick, isFatal: true},
		"before its try":               {startsAfter: probation - ms},
		"beside another suspect":       {startsAfter: probation, other: Record{Suspect: message, Crashes: 1}, otherCall: message},
		"beside a crashing room":       {startsAfter: probation, other: Record{Fatal: [3]Call{load}}, otherCall: message},
		"where crashes are only named": {startsAfter: probation, onlySuspects: true},
	} {
		c.other.Room = 1
		records := map[wire.RoomID]Record{1: c.other, 2: {Room: 2, Suspect: load, Crashes: 1}}
		var trace Trace
		trace.Add(records[1], 1, start)
		trace.Add(records[2], 1, start)
		trace.Start(2, load, start.Add(c.startsAfter))
		trace.Start(1, c.otherCall, start.Add(c.startsAfter+ms))
		end := End{At: start.Add(probation + 500*ms), UpSince: start, OnlySuspects: c.onlySuspects}
		for _, got := range trace.Crash(end, func(id wire.RoomID) Case { return Case{Record: records[id]} }) {
			records[got.Room] = got
		}
		if got := records[2]; got.HasFatalCall() != c.isFatal || !got.HasSuspect() || records[1].Fatal != c.other.Fatal {
			t.Errorf("%s: got the records %+v", name, records)
		}
	}
}

// Proves rule 16.5.
func TestTryProvesNothingIfChanceExplainsItsEnd(t *testing.T) {
	message := Call{Handler: wire.HandlerMessage, Source: [16]byte{1}, Index: 1}
	for name, c := range map[string]struct {
		ends     []time.Duration // after the call's start, on one backend after another
		isSilent bool
		isFatal  bool
	}{
		"prompt crashes":               {ends: []time.Duration{0, 600 * ms}, isFatal: true},
		"crashes after the same time":  {ends: []time.Duration{2000 * ms, 2300 * ms}, isFatal: true},
		"kills at any time":            {ends: []time.Duration{300 * ms, 2500 * ms, 900 * ms, 1800 * ms}},
		"too many crashes for chance":  {ends: []time.Duration{300 * ms, 2500 * ms, 900 * ms, 1800 * ms, 2900 * ms}, isFatal: true},
		"silence at the start":         {ends: []time.Duration{0, 0}, isSilent: true, isFatal: true},
		"pauses":                       {ends: []time.Duration{300 * ms, 300 * ms, 300 * ms, 300 * ms}, isSilent: true},
		"an endless loop after a wait": {ends: []time.Duration{300 * ms, 300 * ms, 300 * ms, 300 * ms, 300 * ms}, isSilent: true, isFatal: true},
	} {
		known := Case{Record: Record{Room: 1}}
		for _, after := range c.ends {
			if known.HasFatalCall() {
				t.Errorf("%s: the call is fatal too early", name)
			}

			var trace Trace
			began := known.TryAt(start).Add(time.Duration(known.Crashes) * time.Minute) // unlike after a bad deploy
			trace.Add(known.Record, 1, start)
			trace.Start(1, message, began)
			records := trace.Crash(End{At: began.Add(after), Blocked: c.isSilent, UpSince: start}, func(wire.RoomID) Case { return known })
			report, _ := Decode(Report{Records: records}.Encode(nil, 1024)[0])
			known.Record = report.Records[0]
		}
		if known.HasFatalCall() != c.isFatal {
			t.Errorf("%s: got the record %+v", name, known.Record)
		}
	}
}

// Two backends crash promptly after the call's start, so chance is no explanation. But a bad deploy ends each backend at the same age.
func TestTryProvesNothingIfBothBackendsHaveTheSameUptime(t *testing.T) {
	message := Call{Handler: wire.HandlerMessage, Source: [16]byte{1}, Index: 1}
	for later, isFatal := range map[time.Duration]bool{0: false, sameUptime / 2: false, 2 * sameUptime: true} {
		known := Case{Record: Record{Room: 1}}
		for _, uptime := range []time.Duration{time.Minute, time.Minute + later} {
			end := End{At: start.Add(uptime), UpSince: start}
			var trace Trace
			trace.Add(known.Record, 1, start)
			trace.Start(1, message, end.At.Add(-promptly/2))
			known.Record = trace.Crash(end, func(wire.RoomID) Case { return known })[0]
		}
		if known.HasFatalCall() != isFatal {
			t.Errorf("the second backend has lived %v longer, and the room has the record %+v", later, known.Record)
		}
	}
}

func TestOnlyACallAtWhoseStartTheBackendFellSilentHasBlockedIt(t *testing.T) {
	for name, c := range map[string]struct {
		end  End
		want bool
	}{
		"a kill":                         {End{At: start}, false},
		"silence at once":                {End{At: start, Blocked: true}, true},
		"silence while the call is idle": {End{At: start.Add(time.Second), Blocked: true}, false},
	} {
		var trace Trace
		for _, id := range []wire.RoomID{1, 2} {
			trace.Add(Record{Room: id}, 1, start)
			trace.Start(id, Call{Handler: wire.HandlerLoad}, start)
		}
		got := trace.Crash(c.end, func(id wire.RoomID) Case { return Case{Record: Record{Room: id}} })
		if len(got) != 2 || got[0].Room != 2 || got[0].Blocked != c.want || got[1].Blocked {
			t.Errorf("after %s, got the records %+v", name, got)
		}
	}
}

// A sender that reconnects restarts its room's trace, even if the backend has already fallen silent.
func TestRestartOfATraceDuringACallChangesNoVerdict(t *testing.T) {
	message := Call{Handler: wire.HandlerMessage, Source: [16]byte{1}, Index: 1}
	began := start.Add(probation)
	for name, c := range map[string]struct {
		busyFor time.Duration // the time that the handler has run before the call
		isFatal bool
	}{
		"a rare handler": {isFatal: true},
		"a busy handler": {busyFor: probation / 2},
	} {
		for _, restarts := range []bool{false, true} {
			// The earlier crash came at the same uptime, as after a bad deploy.
			known := Case{Record: Record{Room: 1, Suspect: message, Crashes: 1, Uptime: uint16(probation / uptimeUnit)}}
			var trace Trace
			trace.Add(known.Record, 1, start)
			trace.Start(1, Call{Handler: wire.HandlerMessage}, start)
			trace.End(1, start.Add(c.busyFor))
			trace.Start(1, message, began)
			if restarts {
				trace.Add(known.Record, 1, began.Add(500*ms))
			}

			got := trace.Crash(End{At: began, Blocked: true, UpSince: start}, func(wire.RoomID) Case { return known })
			if got[0].HasFatalCall() != c.isFatal {
				t.Errorf("%s, with a restart %v: got the record %+v", name, restarts, got[0])
			}
		}
	}
}

// A backend reports an alarm even without a trace, so a call may already be running when its room's trace first starts.
func TestBusyHandlerGetsNoBlameIfTheTraceStartsDuringACall(t *testing.T) {
	tick := Call{Handler: wire.HandlerEvery}
	var trace Trace
	trace.AddWaiting(1)
	trace.Start(1, Call{Handler: wire.HandlerAlarm}, start)
	trace.Add(Record{Room: 1}, 1, start)
	trace.End(1, start)

	trace.Start(1, tick, start)
	trace.End(1, start.Add(time.Second))
	trace.Start(1, tick, start.Add(time.Second))
	got := trace.Crash(End{At: start.Add(time.Second + ms)}, func(id wire.RoomID) Case { return Case{Record: Record{Room: id}} })
	if got[0].Blames != 0 {
		t.Errorf("got the record %+v", got[0])
	}
}
