package crashes

import (
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

var annJoins = Call{Handler: wire.HandlerJoin, Source: [16]byte{'a'}}

func annSends(seq uint64) Call {
	return Call{Handler: wire.HandlerMessage, Source: [16]byte{'A'}, Index: seq}
}

// timeOut adds the report that a call of room 7 has blocked a backend, in the parts that travel between nodes.
func timeOut(l *Log, backend wire.BackendID, call Call, end End) Case {
	return addTimeout(l, backend, Timeout{Call: call}, end)
}

func addTimeout(l *Log, backend wire.BackendID, timeout Timeout, end End) Case {
	timeout.Culprit = Culprit{7, "match.deal"}
	if timeout.Call.Handler == wire.HandlerMessage {
		timeout.Sender = annJoins
	}
	report := Report{Header: Header{Backend: backend, Gen: 1, Version: VersionHash("")}}
	report.AddTimeout(timeout, l.Lookup(wire.AppID{}, 7, end.At).Record, end)

	records, _ := Decode(report.Encode(nil, 1<<10)[0])
	culprit, _ := DecodeCulprit(report.AppendCulprit(nil))
	l.Add(records, end.At)
	l.Add(culprit, end.At)
	return l.Lookup(wire.AppID{}, 7, end.At)
}

// Proves rule 16.11.
func TestTimeoutIsContainedAfterOneCrash(t *testing.T) {
	request := Call{Handler: wire.HandlerRequest, Source: [16]byte{'r'}}
	for call, want := range map[Call]Action{
		annSends(1): MessageDropped, Work(9): MessageDropped, annJoins: UserRefused, request: RequestRefused,
		{Handler: wire.HandlerEvery}: Quarantined, {Handler: wire.HandlerLoad}: Quarantined, {Handler: wire.HandlerAlarm}: Quarantined,
	} {
		c := timeOut(&Log{Backends: liveBackends{}}, 3, call, End{At: start})
		if got := c.Action(start); got != want || c.Function != "match.deal" || c.HasSuspect() {
			t.Errorf("a timeout in %v leads to %s, want %s: %+v", call.Handler, got, want, c)
		}
		if isOld := c.IsOldTimeout(start.Add(time.Hour)); isOld != (want == MessageDropped) {
			t.Errorf("an hour after a timeout in %v, IsOldTimeout is %v", call.Handler, isOld)
		}
	}
}

// Rule 16.12: After a timeout, a refusal lasts a day, or until a deploy or an operator lifts it.
func TestRefusalAfterATimeoutOutlastsRestarts(t *testing.T) {
	live := liveBackends{}
	l := &Log{Backends: live}
	timeOut(l, 3, Call{Handler: wire.HandlerEvery}, End{At: start, Newest: 3})
	later := start.Add(timeoutRefusal - time.Minute)
	l.Sweep(later)
	if !refuses(l, "", later) {
		t.Error("the quarantine ended early")
	}
	if refuses(l, "", start.Add(timeoutRefusal)) {
		t.Error("the quarantine does not expire")
	}

	live[5] = 1
	l.Add(Report{Header: Header{Backend: 4, Gen: 1, Orderly: true}}, later)
	if refuses(l, "", later) {
		t.Error("a deploy does not lift the quarantine")
	}
}

// Proves rule 16.12.
func TestRepeatedTimeoutsRefuseTheSenderAndThenTheRoom(t *testing.T) {
	l := &Log{Backends: liveBackends{}}
	for i, want := range []Action{MessageDropped, UserRefused, UserRefused, Quarantined} {
		now, seq := start.Add(time.Duration(i)*time.Minute), uint64(i+1)
		c := timeOut(l, wire.BackendID(seq), annSends(seq), End{At: now})
		if got := c.Action(now); got != want || !slices.Contains(c.Dropped(annSends(0).Source), seq) {
			t.Errorf("timeout %d leads to %s, want %s: %+v", seq, got, want, c)
		}
	}
}

// Proves rule 16.12.
func TestFourthTimeoutOfAnEndpointRefusesItInsteadOfTheRoom(t *testing.T) {
	l := &Log{Backends: liveBackends{}}
	request := func(endpoint byte, args uint64) Call {
		return Call{Handler: wire.HandlerRequest, Source: [16]byte{endpoint}, Index: args}
	}
	for i, want := range []bool{false, false, false, true} {
		now := start.Add(time.Duration(i) * time.Minute)
		c := timeOut(l, wire.BackendID(i+1), request('a', uint64(i+1)), End{At: now})
		if c.Refuses(request('a', 9), 5, "", now) != want || c.Refuses(request('b', 1), 5, "", now) {
			t.Errorf("after timeout %d, the room has the case %+v", i+1, c)
		}
	}
}

// Proves rule 16.11.
func TestMessagesQueuedBehindABlockingOneAreDroppedWithIt(t *testing.T) {
	for last, want := range map[uint64]int{0: 1, 5: 1, 6: 2, 9: 5, 1000: maxQueued + 1} {
		c := addTimeout(&Log{Backends: liveBackends{}}, 3, Timeout{Call: annSends(5), LastQueued: last}, End{At: start})
		dropped := slices.Sorted(slices.Values(c.Dropped(annSends(0).Source)))
		if len(dropped) != want || dropped[0] != 5 || dropped[want-1] != uint64(4+want) || c.IsRefusing(start) {
			t.Errorf("with messages up to %d, the node drops %v: %+v", last, dropped, c)
		}
	}
}

// The network may fail during a slow call, but a loop that runs out of memory ends every backend early.
//
// Proves rule 16.11.
func TestCallIsFatalOnlyAfterItsSecondEarlyEnd(t *testing.T) {
	l := &Log{Backends: liveBackends{}}
	for i, want := range []bool{false, true} {
		c := addTimeout(l, wire.BackendID(i+1), Timeout{Call: annSends(1), IsEarly: true}, End{At: start.Add(time.Duration(i) * time.Minute)})
		if c.HasFatalCall() != want || c.HasSuspect() == want {
			t.Errorf("after end %d, the room has the case %+v", i+1, c)
		}
	}
}

// Proves rule 16.12.
func TestGuessIsRefusedNoLongerThanACrash(t *testing.T) {
	l, now := &Log{Backends: liveBackends{}}, start
	for i, want := range []time.Duration{firstRefusal, 2 * firstRefusal} {
		c := addTimeout(l, wire.BackendID(i+1), Timeout{Call: Call{Handler: wire.HandlerDo}, IsGuess: true}, End{At: now})
		if got := c.RefusedUntil().Sub(now); got != want || c.Action(now) != Quarantined {
			t.Errorf("guess %d is refused for %v, want %v: %+v", i+1, got, want, c)
		}
		now = c.RefusedUntil()
	}
}

// Proves rule 16.6.
func TestDevDropsABlockingMessageButRefusesNothing(t *testing.T) {
	l, end := &Log{Backends: liveBackends{}}, End{At: start, OnlySuspects: true}
	timeOut(l, 1, annSends(1), end)
	end.At = start.Add(time.Minute)
	c := timeOut(l, 2, Call{Handler: wire.HandlerEvery}, end)
	if c.IsRefusing(end.At) || !slices.Equal(c.Dropped(annSends(0).Source), []uint64{1}) {
		t.Errorf("the room has the case %+v", c)
	}
}

func TestCulpritGolden(t *testing.T) {
	report := Report{Header: Header{Backend: 3, Gen: 1, Version: 2}, Culprit: Culprit{7, "a.b"}}
	encoded := report.AppendCulprit(nil)
	if got := hex.EncodeToString(encoded[32:]); got != "0000000000000003"+"00000001"+"0000000000000002"+"00"+"0000000000000007"+"612e62" {
		t.Errorf("after the app, the culprit is %s", got)
	}
	for size := range len(encoded) - len("a.b") {
		if _, ok := DecodeCulprit(encoded[:size]); ok {
			t.Errorf("%d bytes decode", size)
		}
	}
}
