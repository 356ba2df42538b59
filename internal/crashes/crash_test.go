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
		end := End{At: start.Add(time.Minute), UpSince: start, OnlySuspects: c.onlySuspects}
		for _, got := range trace.Crash(end, func(id wire.RoomID) Case { return Case{Record: records[id]} }) {
			records[got.Room] = got
		}
		if got := records[2]; got.HasFatalCall() != c.isFatal || !got.HasSuspect() || records[1].Fatal != c.other.Fatal {
			t.Errorf("%s: got the records %+v", name, records)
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
