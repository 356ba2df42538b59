package crashes

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func requestTo(endpoint byte, args uint64) Call {
	return Call{Handler: wire.HandlerRequest, Source: [16]byte{endpoint}, Index: args}
}

// crashDuring returns a room's case after a request has crashed a backend as early as it was allowed to run, and the time of that crash.
func crashDuring(known Case, call Call) (Case, time.Time) {
	up := start
	if known.HasFatalCall() {
		up = known.RefusedUntil()
	}
	at := known.TryAt(up)

	var trace Trace
	trace.Add(known.Record, 1, at)
	trace.Start(1, call, at)
	return Case{Record: trace.Crash(End{At: at, UpSince: up}, func(wire.RoomID) Case { return known })[0]}, at
}

func TestCrashingRequestNeverBlocksOtherEndpoints(t *testing.T) {
	for name, c := range map[string]struct {
		args        []uint64 // of the request in each crash
		allArgsFrom int      // the first crash after which the whole endpoint is refused
	}{
		"the same arguments":         {args: []uint64{1, 1, 1, 1, 1, 1, 1}, allArgsFrom: 7},
		"new arguments each time":    {args: []uint64{1, 2, 3, 4, 5, 6, 7}, allArgsFrom: 2},
		"new arguments with retries": {args: []uint64{1, 1, 2, 2, 3, 3, 4}, allArgsFrom: 3},
	} {
		known, now := Case{Record: Record{Room: 1}}, start
		for i, args := range c.args {
			known, now = crashDuring(known, requestTo(1, args))
			refuses := func(call Call) bool { return known.Refuses(call, 0, "", now) }
			if refuses(requestTo(2, args)) || refuses(Call{}) || refuses(requestTo(1, 99)) != (i >= c.allArgsFrom) {
				t.Errorf("%s: after crash %d, got the record %+v", name, i, known.Record)
			}
		}
		if !known.Refuses(requestTo(1, c.args[len(c.args)-1]), 0, "", now) || known.RefusedUntil().Sub(now) < 4*firstRefusal {
			t.Errorf("%s: the request escapes the backoff, with the record %+v", name, known.Record)
		}
	}
}

func TestHealthyRequestClearsAFatalEndpointButNotOtherArguments(t *testing.T) {
	known, _ := crashDuring(Case{Record: Record{Room: 1}}, requestTo(1, 1))
	if known.Postpones(requestTo(1, 9)) || known.CallEnded(requestTo(1, 9)) {
		t.Errorf("other arguments count as the suspect: %+v", known.Record)
	}

	known, _ = crashDuring(known, requestTo(1, 2))
	known, now := crashDuring(known, requestTo(1, 3))
	if !known.Postpones(requestTo(1, 9)) || !known.CallEnded(requestTo(1, 9)) || known.IsRefusing(now) {
		t.Errorf("the endpoint is not cleared: %+v", known.Record)
	}
}
