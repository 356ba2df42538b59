package crashes

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file runs one app on one backend after another, in steps of a millisecond. The rooms and the SDK are models.

var seeds = flag.Int("seeds", 2, "number of seeds for each case")

const ms = time.Millisecond

// A job is a call that a room repeats on each backend until it has ended.
type job struct {
	Call
	takes time.Duration
	fatal bool // the backend stops instead of ending the call
}

type modelRoom struct {
	id      wire.RoomID
	load    job
	jobs    []job
	retries int // the failed runs of the room's alarm
	restsTo time.Time
	rearms  bool // the load sets the alarm anew

	// The room's state on the current backend.
	arrives, tracedTo, endsAt time.Time
	idleTo                    time.Time // the model need not look at the room before then
	loaded                    bool
	current                   *job
}

type model struct {
	rng     *rand.Rand
	now     time.Time
	log     Log
	backend wire.BackendID
	rooms   []*modelRoom
	trace   *Trace
	upSince time.Time

	versions string         // one character for each backend, by turns
	running  wire.BackendID // the backends up to this one run from the start

	crashes  int
	dropped  []job
	waited   map[wire.RoomID]time.Duration // for how long all calls of a room were postponed
	fatalRun []time.Time
}

func (m *model) Gen(id wire.BackendID) wire.Gen {
	if id == m.backend {
		return 1
	}
	return 0
}

func (m *model) Oldest(wire.AppID) wire.BackendID { return m.backend }

func (m *model) version() string { return string(m.versions[int(m.backend-1)%len(m.versions)]) }

func newModel(seed uint64) *model {
	m := &model{rng: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), backend: 1, versions: "1", waited: map[wire.RoomID]time.Duration{}}
	m.log.Backends = m
	return m
}

func (m *model) upTo(d time.Duration) time.Duration {
	return time.Duration(m.rng.Int64N(int64(d/ms)+1)) * ms
}

// addRoom adds a room with messages that take up to the given time each.
func (m *model) addRoom(messages int, takes time.Duration) *modelRoom {
	r := &modelRoom{id: wire.RoomID(len(m.rooms) + 1), load: job{Call: Call{Handler: wire.HandlerLoad}, takes: m.upTo(20 * ms)}}
	for i := range messages {
		r.jobs = append(r.jobs, job{Call: Call{Handler: wire.HandlerMessage, Source: [16]byte{1}, Index: uint64(i + 1)}, takes: m.upTo(takes)})
	}
	m.rooms = append(m.rooms, r)
	return r
}

// runBackend returns when the backend has stopped, or after the given time. killed tells whether it is then killed.
func (m *model) runBackend(limit time.Duration, killed bool) (stopped bool) {
	m.trace, m.upSince = new(Trace), m.now
	for _, r := range m.rooms {
		*r = modelRoom{id: r.id, load: r.load, jobs: r.jobs, retries: r.retries, restsTo: r.restsTo, rearms: r.rearms, arrives: m.now.Add(m.upTo(30 * ms))}
	}
	for end := m.now.Add(limit); m.now.Before(end) && !stopped; {
		m.now = m.now.Add(ms)
		stopped = slices.ContainsFunc(m.rooms, m.step)
	}
	if !stopped && !killed {
		return false
	}
	m.crashes++
	end := End{At: m.now, UpSince: m.upSince, Newest: max(m.backend, m.running)}
	report := Report{Header: Header{Backend: m.backend, Gen: 1, Version: VersionHash(m.version())}, Records: m.trace.Crash(end, m.lookup)}
	for _, part := range report.Encode(nil, 1024) {
		decoded, _ := Decode(part)
		m.log.Add(decoded, m.now)
	}
	m.backend++
	m.now = m.now.Add(time.Second)
	return true
}

func (m *model) lookup(id wire.RoomID) Case { return m.log.Lookup(wire.AppID{}, id, m.now) }

// step lets a room go on, and reports whether it has stopped the backend.
func (m *model) step(r *modelRoom) bool {
	if m.now.Before(r.arrives) || m.now.Before(r.idleTo) {
		return false
	}
	if r.current != nil {
		return !m.now.Before(r.endsAt) && m.finish(r)
	}
	c := m.lookup(r.id)
	isEarly := m.now.Before(c.TryAt(m.upSince))
	switch {
	case c.Refuses(Call{}, m.backend, m.version(), m.now):
		r.idleTo = c.RefusedUntil()
		return false
	case !r.loaded && isEarly && c.Postpones(Call{}):
		m.trace.AddWaiting(r.id)
		r.idleTo = c.TryAt(m.upSince)
		m.waited[r.id] += r.idleTo.Sub(m.now)
		return false
	case !r.loaded:
		m.beginTrace(r, c)
		r.current = &r.load
	case !m.takeJob(r, c, isEarly):
		return false
	}
	if r.current.hasSource() && c.suspects(r.current.Call) { // the node renews the trace for a try
		m.trace.Add(c.Record, 1, m.now)
		r.tracedTo = m.now.Add(c.TraceFor)
	}
	if m.now.Before(r.tracedTo) || r.current.Handler == wire.HandlerAlarm {
		m.trace.Start(r.id, r.current.Call, m.now)
	}
	return m.start(r)
}

// takeJob makes the first job that need not wait the room's current one. It returns false if there is none.
func (m *model) takeJob(r *modelRoom, c Case, isEarly bool) bool {
	i := slices.IndexFunc(r.jobs, func(j job) bool {
		isPostponed := j.hasSource() && (c.PostponesMessages(j.Source) || j.Call == c.Suspect)
		return !isEarly || !isPostponed
	})
	switch {
	case len(r.jobs) == 0:
		r.idleTo = m.now.Add(time.Hour)
		return false
	case i < 0:
		r.idleTo = c.TryAt(m.upSince)
		return false
	case r.jobs[i].Handler == wire.HandlerAlarm && m.now.Before(r.restsTo):
		r.idleTo = r.restsTo
		return false
	}
	next := r.jobs[i]
	copy(r.jobs[1:], r.jobs[:i])
	r.jobs[0] = next
	if slices.Contains(c.Dropped(next.Source), next.Index) || c.Refuses(next.Call, m.backend, m.version(), m.now) {
		m.dropped, r.jobs = append(m.dropped, next), r.jobs[1:]
		return false
	}
	r.current = &r.jobs[0]
	return true
}

func (m *model) beginTrace(r *modelRoom, record Case) {
	if record.TraceFor > 0 {
		m.trace.Add(record.Record, 1, m.now)
		r.tracedTo = m.now.Add(record.TraceFor)
	}
	if r.rearms {
		r.jobs[0].Index++
	}
	if len(r.jobs) > 0 && r.jobs[0].Handler == wire.HandlerAlarm && r.jobs[0].Index == record.FailedAlarm() {
		r.retries += int(record.AlarmCrashes)
		r.restsTo = m.now.Add(time.Second << r.retries)
		r.jobs[0].Index++
		if r.retries > 6 {
			m.dropped, r.jobs = append(m.dropped, r.jobs[0]), r.jobs[1:]
		}
	}
}

func (m *model) start(r *modelRoom) (stopped bool) {
	r.endsAt = m.now.Add(r.current.takes)
	if r.current.fatal {
		m.fatalRun = append(m.fatalRun, m.now)
	}
	return r.current.takes == 0 && m.finish(r)
}

func (m *model) finish(r *modelRoom) (stopped bool) {
	if r.current.fatal {
		return true
	}
	if call, maybeSuspect := m.trace.End(r.id, m.now); maybeSuspect {
		m.callEnded(r.id, call)
	}
	if r.loaded {
		r.jobs = r.jobs[1:]
	}
	r.current, r.loaded = nil, true
	return false
}

func (m *model) callEnded(id wire.RoomID, call Call) {
	record := m.lookup(id).Record
	if record.CallEnded(call) {
		m.log.Add(Report{Records: []Record{record}}, m.now)
	}
}

// calm exceeds a second probation, and ends before the next try of a fatal call.
const calm = 13 * time.Second

// settle runs backends until one lasts for the given time.
func (m *model) settle(t *testing.T, calm time.Duration) {
	t.Helper()
	for m.runBackend(calm, false) {
		if m.crashes > 50 {
			t.Fatal("the crashes do not end")
		}
	}
}

// checkUnharmed fails if any but the crashing rooms have lost something, or have a fatal call.
func (m *model) checkUnharmed(t *testing.T, crashing ...*modelRoom) {
	t.Helper()
	for _, j := range m.dropped {
		if !j.fatal {
			t.Errorf("the harmless call %+v was dropped", j)
		}
	}
	for _, r := range m.rooms {
		if c := m.lookup(r.id); !slices.Contains(crashing, r) && c.HasFatalCall() {
			t.Errorf("the harmless room %d has the record %+v", r.id, c.Record)
			return
		}
	}
}

// addCrashingRoom adds a room whose handler stops the backend after the given time.
func (m *model) addCrashingRoom(handler wire.Handler, after time.Duration) *modelRoom {
	r := m.addRoom(4, 20*ms)
	fatal := job{Call: Call{Handler: handler}, takes: after, fatal: true}
	switch handler {
	case wire.HandlerLoad:
		r.load = fatal
		return r
	case wire.HandlerMessage:
		fatal.Source, fatal.Index = [16]byte{2}, 1000
	case wire.HandlerAlarm:
		fatal.Index = 1000
	case wire.HandlerJoin, wire.HandlerRequest:
		fatal.Source = [16]byte{2}
	}
	r.jobs = slices.Insert(r.jobs, 2, fatal)
	return r
}

// neighbours describes the other rooms of a backend.
var neighbours = []struct {
	rooms int
	takes time.Duration
}{{0, 0}, {3, 0}, {5, 100 * ms}, {100, 100 * ms}}

func forEachNeighbourhood(t *testing.T, test func(t *testing.T, m *model)) {
	for _, n := range neighbours {
		for seed := range uint64(*seeds) {
			t.Run(fmt.Sprintf("%d rooms of %v, seed %d", n.rooms, n.takes, seed), func(t *testing.T) {
				m := newModel(seed)
				for range n.rooms {
					m.addRoom(500, n.takes)
				}
				test(t, m)
			})
		}
	}
}

// Rule 16.5: Neither a slow call, a bad deploy nor a series of kills makes a call fatal.
func TestSlowCallOfAnotherRoomIsNotBlamed(t *testing.T) {
	for _, after := range []time.Duration{0, 300 * ms, 2500 * ms} {
		t.Run(fmt.Sprint("the crash comes after ", after), func(t *testing.T) {
			forEachNeighbourhood(t, func(t *testing.T, m *model) {
				slow := m.addRoom(1, 0)
				slow.jobs[0].takes = 8 * time.Second
				r := m.addCrashingRoom(wire.HandlerMessage, after)
				m.settle(t, 2*calm)
				if m.crashes > 6 || after == 0 && m.crashes > 4 || len(m.dropped) != 1 || len(slow.jobs) > 0 {
					t.Errorf("%d backends have stopped, and %+v was dropped", m.crashes, m.dropped)
				}
				m.checkUnharmed(t, r, slow)
			})
		})
	}
}

// Proves rule 16.1.
func TestSeveralCrashingRoomsAreEachFound(t *testing.T) {
	forEachNeighbourhood(t, func(t *testing.T, m *model) {
		var crashing []*modelRoom
		for i := range 4 {
			crashing = append(crashing, m.addCrashingRoom(wire.HandlerMessage, time.Duration(i)*20*ms))
		}
		m.settle(t, 2*time.Minute)
		if m.crashes > 4*len(crashing) || len(m.dropped) != len(crashing) {
			t.Errorf("%d backends have stopped, and %+v was dropped", m.crashes, m.dropped)
		}
		m.checkUnharmed(t, crashing...)
	})
}

// The first user's join waits for its try, so the second one crashes the next backend.
func TestCallsThatCrashByTurnsQuarantineTheirRoom(t *testing.T) {
	m := newModel(1)
	r := m.addRoom(0, 0)
	for user := range byte(3) {
		r.jobs = append(r.jobs, job{Call: Call{Handler: wire.HandlerJoin, Source: [16]byte{user + 1}}, fatal: true})
	}
	m.settle(t, calm)
	if c := m.lookup(r.id); m.crashes > 7 || c.Action(m.now) != Quarantined || m.waited[r.id] == 0 {
		t.Errorf("%d backends have stopped, and the room has the record %+v", m.crashes, c.Record)
	}
}

func TestSlowCallsThatCrashByTurnsAreEachFound(t *testing.T) {
	for _, load := range []time.Duration{0, 2 * time.Second, 6 * time.Second} {
		m := newModel(1)
		r := m.addRoom(0, 0)
		r.load.takes = load
		for user := range byte(3) {
			r.jobs = append(r.jobs, job{Call: Call{Handler: wire.HandlerJoin, Source: [16]byte{user + 1}}, takes: 2 * time.Second, fatal: true})
		}
		m.settle(t, 2*calm)
		if m.crashes > 3*4 {
			t.Errorf("after a load of %v, %d backends have stopped", load, m.crashes)
		}
	}
}

// Rule 16.3: An alarm's later crashes count as its failed runs.
func TestCrashesOfAnAlarmCountAsItsRuns(t *testing.T) {
	for _, after := range []time.Duration{0, 300 * ms} {
		for _, n := range neighbours[:3] {
			m := newModel(1)
			for range n.rooms {
				m.addRoom(5000, n.takes)
			}
			r := m.addCrashingRoom(wire.HandlerAlarm, after)
			m.settle(t, 80*time.Second)
			runs := m.fatalRun
			if len(runs) != untracedCrashes+maxAlarmRuns || len(m.dropped) != 1 || runs[len(runs)-1].Sub(runs[0]) < 2*time.Minute {
				t.Errorf("beside %d rooms, an alarm of %v has run %d times in %v", n.rooms, after, len(runs), runs[len(runs)-1].Sub(runs[0]))
			}
			m.checkUnharmed(t, r)
		}
	}
}

func TestAlarmThatEachLoadSetsAnewIsQuarantined(t *testing.T) {
	m := newModel(1)
	r := m.addCrashingRoom(wire.HandlerAlarm, 0)
	r.rearms = true
	m.settle(t, calm)
	if c := m.lookup(r.id); m.crashes != 6 || c.Action(m.now) != Quarantined {
		t.Errorf("%d backends have stopped, and the room has the record %+v", m.crashes, c.Record)
	}
}

// Rule 16.7: A room with many fatal calls is quarantined, and gets tries after doubling pauses.
func TestRoomWithManyFatalMessagesIsQuarantined(t *testing.T) {
	forEachNeighbourhood(t, func(t *testing.T, m *model) {
		r := m.addRoom(100, 0)
		for i := range r.jobs {
			r.jobs[i].fatal = true
		}
		m.settle(t, calm)
		if c := m.lookup(r.id); m.crashes != untracedCrashes+maxBlames || c.Action(m.now) != Quarantined {
			t.Errorf("%d backends have stopped, and the room has the record %+v", m.crashes, c.Record)
		}
		m.checkUnharmed(t, r)
	})
}

// Proves rule 16.7.
func TestHandlerThatCrashesNowAndThenIsQuarantined(t *testing.T) {
	forEachNeighbourhood(t, func(t *testing.T, m *model) {
		r := m.addRoom(0, 0)
		for crashed := true; crashed && m.crashes < 20; crashed = m.runBackend(5*time.Second, false) {
			r.jobs = slices.Repeat([]job{{Call: Call{Handler: wire.HandlerDo}}}, 300)
			r.jobs[299].fatal = true
		}
		if c := m.lookup(r.id); m.crashes != untracedCrashes+maxBlames || c.Action(m.now) != Quarantined {
			t.Errorf("%d backends have stopped, and the room has the record %+v", m.crashes, c.Record)
		}
		m.checkUnharmed(t, r)
	})
}

// Proves rule 16.7.
func TestCrashingRoomGetsTriesAfterDoublingPauses(t *testing.T) {
	m := newModel(1)
	r := m.addCrashingRoom(wire.HandlerLoad, 0)
	for range 8 {
		m.runBackend(TTL, false)
	}
	for i, want := range []time.Duration{15 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute} {
		if got := m.fatalRun[4+i].Sub(m.fatalRun[3+i]); got < want || got > want+time.Second {
			t.Errorf("try %d has come after %v, want %v", i+2, got, want)
		}
	}
	r.load.fatal = false
	m.runBackend(5*time.Minute, false)
	if c := m.lookup(r.id); len(r.jobs) > 0 || !c.Lifted || c.HasSuspect() {
		t.Errorf("the repaired room has the record %+v", c.Record)
	}
}

// harmlessRooms adds rooms whose load, messages and alarm each take the given time.
func (m *model) harmlessRooms(takes time.Duration) {
	m.addRoom(1, 0).load.takes = takes
	for range 20 {
		m.addRoom(1, 0).jobs[0].takes = takes
	}
	m.addRoom(0, 0).jobs = []job{{Call: Call{Handler: wire.HandlerAlarm, Index: 1000}, takes: takes}}
}

func (m *model) checkAllDone(t *testing.T) {
	t.Helper()
	m.checkUnharmed(t)
	for _, r := range m.rooms {
		if c := m.lookup(r.id); len(r.jobs) > 0 || r.retries > 0 || c.HasSuspect() {
			t.Errorf("room %d has the calls %+v left, %d failed alarms and the record %+v", r.id, r.jobs, r.retries, c.Record)
		}
	}
}

// Proves rule 16.4.
func TestTwoKillsPostponeNothing(t *testing.T) {
	m := newModel(1)
	m.harmlessRooms(4 * time.Second)
	m.runBackend(time.Second, true)
	if c := m.lookup(1); c.TraceFor != 0 {
		t.Errorf("after one crash, a room is traced for %v", c.TraceFor)
	}
	m.runBackend(time.Second, true)
	m.runBackend(4100*ms, false)
	m.checkAllDone(t)
}

// Each backend of the deploy exits for a reason outside all rooms, before their slow calls have ended.
//
// Proves rule 16.5.
func TestBadDeployMakesNoCallFatal(t *testing.T) {
	for _, lifetime := range []time.Duration{50 * ms, time.Second, 3500 * ms} {
		m := newModel(1)
		m.harmlessRooms(4 * time.Second)
		for range 30 {
			m.runBackend(lifetime, true)
		}
		m.runBackend(probation*13/8+4100*ms, false) // the calls run side by side
		m.checkAllDone(t)
	}
}

// Each backend of the deploy outlives the probation, but not the call that starts then.
//
// Proves rule 16.5.
func TestDeployThatExitsAfterTheProbationMakesNoCallFatal(t *testing.T) {
	for _, lifetime := range []time.Duration{5 * time.Second, 10 * time.Second} {
		for _, isLoad := range []bool{false, true} {
			m := newModel(1)
			r := m.addRoom(1, 0)
			slow := &r.jobs[0]
			if isLoad {
				slow = &r.load
			}
			slow.takes = lifetime + time.Second
			for range 10 {
				m.runBackend(lifetime+m.upTo(500*ms), true)
			}
			m.runBackend(3*lifetime, false)
			m.checkAllDone(t)
		}
	}
}

// The client repeats its request after a fixed pause, so all backends live equally long.
//
// Proves rule 16.5.
func TestRequestThatReturnsAfterAFixedPauseStopsFourBackends(t *testing.T) {
	for _, pause := range []time.Duration{5 * time.Second, 20 * time.Second} {
		m := newModel(1)
		r := m.addRoom(0, 0)
		for c := m.lookup(r.id); !c.HasFatalCall() && m.crashes < 10; c = m.lookup(r.id) {
			r.jobs = []job{
				{Call: Call{Handler: wire.HandlerDo}, takes: pause},
				{Call: Call{Handler: wire.HandlerRequest, Source: [16]byte{1}}, takes: 300 * ms, fatal: true},
			}
			m.runBackend(time.Minute, true)
		}
		if c := m.lookup(r.id); m.crashes != 4 || c.Action(m.now) != RequestRefused {
			t.Errorf("with a pause of %v, %d backends have stopped, and the room has the record %+v", pause, m.crashes, c.Record)
		}
	}
}

// Proves rule 16.5.
func TestKilledBackendsMakeNoCallFatal(t *testing.T) {
	forEachNeighbourhood(t, func(t *testing.T, m *model) {
		busy := m.addRoom(5000, 50*ms)
		for i := 1; i < len(busy.jobs); i += 2 {
			busy.jobs[i].Call = Call{Handler: wire.HandlerSave}
		}
		for range 20 {
			m.runBackend(2*time.Second+m.upTo(time.Second), true)
		}
		m.checkUnharmed(t)
	})
}

// No client repeats these requests, so no suspect is ever cleared.
//
// Proves rule 16.5.
func TestKillsDuringDifferentRequestsDoNotAddUp(t *testing.T) {
	m := newModel(1)
	r := m.addRoom(0, 0)
	for request := range byte(10) {
		r.jobs = []job{
			{Call: Call{Handler: wire.HandlerDo}, takes: 6 * time.Second},
			{Call: Call{Handler: wire.HandlerRequest, Source: [16]byte{request + 1}}, takes: time.Minute},
		}
		m.runBackend(7*time.Second+time.Duration(request)*2*time.Second, true)
	}
	m.checkUnharmed(t)
	if len(m.waited) > 0 {
		t.Errorf("the room has waited: %v", m.waited)
	}
}

// Proves rule 16.4.
func TestKillsDuringTicksPostponeNoRoom(t *testing.T) {
	m := newModel(1)
	for range 10 {
		m.addRoom(0, 0).jobs = slices.Repeat([]job{{Call: Call{Handler: wire.HandlerDo}, takes: 20 * ms}}, 2000)
	}
	for range 20 {
		m.runBackend(time.Second+m.upTo(time.Second), true)
	}
	m.checkUnharmed(t)
	if len(m.waited) > 0 {
		t.Errorf("rooms have waited: %v", m.waited)
	}
}
