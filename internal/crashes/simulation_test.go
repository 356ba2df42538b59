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
	arrives, tracedTo, askedAt, endsAt time.Time
	loaded, asks, waits                bool
	current                            *job
	waited                             time.Duration
}

type model struct {
	rng     *rand.Rand
	now     time.Time
	log     Log
	backend wire.BackendID
	rooms   []*modelRoom
	trace   *Trace

	versions string         // one character for each backend, by turns
	running  wire.BackendID // the backends up to this one run from the start

	crashes  int
	dropped  []job
	maxWait  map[wire.RoomID]time.Duration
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
	m := &model{rng: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), backend: 1, versions: "1", maxWait: map[wire.RoomID]time.Duration{}}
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
	m.trace = new(Trace)
	for _, r := range m.rooms {
		*r = modelRoom{id: r.id, load: r.load, jobs: r.jobs, retries: r.retries, restsTo: r.restsTo, rearms: r.rearms, arrives: m.now.Add(m.upTo(30 * ms))}
	}
	for end := m.now.Add(limit); m.now.Before(end) && !stopped; {
		m.now = m.now.Add(ms)
		stopped = slices.ContainsFunc(m.rooms, m.step) || m.grant()
	}
	if !stopped && !killed {
		return false
	}
	m.crashes++
	untraced := slices.ContainsFunc(m.rooms, func(r *modelRoom) bool {
		return r.current != nil && r.tracedTo.IsZero() && r.current.Handler != wire.HandlerAlarm
	})
	end := End{At: m.now, Untraced: untraced, Version: m.version(), Newest: max(m.backend, m.running)}
	report := Report{Header{Backend: m.backend, Gen: 1, Version: VersionHash(m.version())}, m.trace.Crash(end)}
	for _, part := range report.Encode(nil, 1024) {
		decoded, _ := Decode(part)
		m.log.Add(decoded, m.now)
	}
	m.backend++
	m.now = m.now.Add(time.Second)
	return true
}

// step lets a room go on, and reports whether it has stopped the backend.
func (m *model) step(r *modelRoom) bool {
	if m.now.Before(r.arrives) || r.waits {
		return false
	}
	if r.current != nil {
		return !m.now.Before(r.endsAt) && m.finish(r)
	}
	record, plan := m.log.Lookup(wire.AppID{}, r.id, m.now)
	switch {
	case record.Refuses(Call{}, m.backend, m.version()):
		return false
	case !r.loaded:
		m.beginTrace(r, record, plan)
		r.current = &r.load
	case len(r.jobs) == 0 || r.jobs[0].Handler == wire.HandlerAlarm && m.now.Before(r.restsTo):
		return false
	case slices.Contains(record.Dropped(r.jobs[0].Source), r.jobs[0].Index) || record.Refuses(r.jobs[0].Call, m.backend, m.version()):
		m.dropped, r.jobs = append(m.dropped, r.jobs[0]), r.jobs[1:]
		return false
	default:
		r.current = &r.jobs[0]
	}
	if r.asks {
		r.waits, r.askedAt = true, m.now
		m.trace.Ask(record, 1, r.current.Call, m.now, 0)
		return false
	}
	if m.now.Before(r.tracedTo) || r.current.Handler == wire.HandlerAlarm {
		m.trace.Start(record, 1, r.current.Call, m.now)
	}
	return m.start(r)
}

func (m *model) beginTrace(r *modelRoom, record Record, plan Plan) {
	if plan.For > 0 {
		m.trace.Add(record, 1, plan, m.now)
		r.tracedTo, r.asks = m.now.Add(plan.For), plan.Asks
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

func (m *model) grant() (stopped bool) {
	grants, _ := m.trace.Grant(m.now)
	return slices.ContainsFunc(grants, func(g Grant) bool {
		r := m.rooms[g.Room-1]
		r.waits, r.asks = false, g.AsksAgain
		r.waited += m.now.Sub(r.askedAt)
		m.maxWait[r.id] = max(m.maxWait[r.id], r.waited)
		m.trace.Start(Record{Room: r.id}, 1, r.current.Call, m.now)
		return m.start(r)
	})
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
	m.trace.End(r.id, m.now)
	if r.loaded {
		r.jobs = r.jobs[1:]
	}
	r.current, r.loaded = nil, true
	return false
}

// settle runs backends until one lasts for the given time.
func (m *model) settle(t *testing.T, calm time.Duration) {
	t.Helper()
	for m.runBackend(calm, false) {
		if m.crashes > 50 {
			t.Fatal("the crashes do not end")
		}
	}
}

// checkInnocent fails if any but the guilty rooms have lost something, or have waited long.
func (m *model) checkInnocent(t *testing.T, guilty ...*modelRoom) {
	t.Helper()
	for _, j := range m.dropped {
		if !j.fatal {
			t.Errorf("the harmless call %+v was dropped", j)
		}
	}
	if m.crashes > 3 && len(m.rooms) > 100 { // the group that a crash has left undecided waits longer
		clear(m.maxWait)
	}
	for _, r := range m.rooms {
		record, _ := m.log.Lookup(wire.AppID{}, r.id, m.now)
		if !slices.Contains(guilty, r) && (record.IsGuilty() || m.maxWait[r.id] > 2*time.Second) {
			t.Errorf("the harmless room %d has waited for %v, and has the record %+v", r.id, m.maxWait[r.id], record)
			return
		}
	}
}

// addGuiltyRoom adds a room whose handler stops the backend after the given time.
func (m *model) addGuiltyRoom(handler wire.Handler, after time.Duration) *modelRoom {
	r := m.addRoom(4, 20*ms)
	fatal := job{Call: Call{Handler: handler}, takes: after, fatal: true}
	switch handler {
	case wire.HandlerLoad:
		r.load = fatal
		return r
	case wire.HandlerMessage, wire.HandlerAlarm:
		fatal.Source, fatal.Index = [16]byte{2}, 1000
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

func TestOneCallStopsThreeBackends(t *testing.T) {
	actions := map[wire.Handler]Action{
		wire.HandlerLoad: Quarantined, wire.HandlerJoin: UserRefused, wire.HandlerMessage: MessageDropped,
		wire.HandlerRequest: RequestRefused, wire.HandlerSave: Quarantined, wire.HandlerDo: Quarantined,
	}
	for handler, action := range actions {
		for _, after := range []time.Duration{0, 30 * ms, 300 * ms, 2500 * ms} {
			t.Run(fmt.Sprint(handler, " after ", after), func(t *testing.T) {
				forEachNeighbourhood(t, func(t *testing.T, m *model) {
					r := m.addGuiltyRoom(handler, after)
					m.settle(t, 5*time.Second)
					record, _ := m.log.Lookup(wire.AppID{}, r.id, m.now)
					limit := 3
					if len(m.rooms) > 100 && after > 0 && after < slow { // there is no time to try each room alone
						limit = 4
					}
					if m.crashes < 3 || m.crashes > limit || record.Guilty[0].Handler != handler || record.Action() != action {
						t.Errorf("%d backends have stopped, and the room has the record %+v", m.crashes, record)
					}
					if action != Quarantined && len(r.jobs) > 0 {
						t.Errorf("the room's other calls are left: %+v", r.jobs)
					}
					m.checkInnocent(t, r)
				})
			})
		}
	}
}

func TestSlowCallOfAnotherRoomIsNotBlamed(t *testing.T) {
	for _, after := range []time.Duration{0, 300 * ms, 2500 * ms} {
		t.Run(fmt.Sprint("the crash comes after ", after), func(t *testing.T) {
			forEachNeighbourhood(t, func(t *testing.T, m *model) {
				slow := m.addRoom(1, 0)
				slow.jobs[0].takes = 8 * time.Second
				r := m.addGuiltyRoom(wire.HandlerMessage, after)
				m.settle(t, 12*time.Second)
				if m.crashes > 6 || after == 0 && m.crashes > 3 || len(m.dropped) != 1 || !m.dropped[0].fatal || len(slow.jobs) > 0 {
					t.Errorf("%d backends have stopped, and %+v was dropped", m.crashes, m.dropped)
				}
				m.checkInnocent(t, r, slow)
			})
		})
	}
}

func TestSeveralGuiltyRoomsAreEachFound(t *testing.T) {
	forEachNeighbourhood(t, func(t *testing.T, m *model) {
		var guilty []*modelRoom
		for i := range 4 {
			guilty = append(guilty, m.addGuiltyRoom(wire.HandlerMessage, time.Duration(i)*20*ms))
		}
		m.settle(t, 15*time.Second)
		if m.crashes > 4*len(guilty) || len(m.dropped) != len(guilty) {
			t.Errorf("%d backends have stopped, and %+v was dropped", m.crashes, m.dropped)
		}
		m.checkInnocent(t, guilty...)
	})
}

func TestCrashesOfAnAlarmCountAsItsRuns(t *testing.T) {
	for _, after := range []time.Duration{0, 300 * ms} {
		for _, n := range neighbours[:3] {
			m := newModel(1)
			for range n.rooms {
				m.addRoom(5000, n.takes)
			}
			r := m.addGuiltyRoom(wire.HandlerAlarm, after)
			m.settle(t, 70*time.Second)
			runs := m.fatalRun
			if len(runs) != 7 || len(m.dropped) != 1 || runs[6].Sub(runs[0]) < 2*time.Minute {
				t.Errorf("beside %d rooms, an alarm of %v has run %d times in %v", n.rooms, after, len(runs), runs[len(runs)-1].Sub(runs[0]))
			}
			m.checkInnocent(t, r)
		}
	}
}

func TestAlarmThatEachLoadSetsAnewIsQuarantined(t *testing.T) {
	m := newModel(1)
	r := m.addGuiltyRoom(wire.HandlerAlarm, 0)
	r.rearms = true
	m.settle(t, time.Second)
	if record, _ := m.log.Lookup(wire.AppID{}, r.id, m.now); m.crashes != 3 || record.Action() != Quarantined {
		t.Errorf("%d backends have stopped, and the room has the record %+v", m.crashes, record)
	}
}

func TestRoomWithManyFatalMessagesIsQuarantined(t *testing.T) {
	forEachNeighbourhood(t, func(t *testing.T, m *model) {
		r := m.addRoom(100, 0)
		for i := range r.jobs {
			r.jobs[i].fatal = true
		}
		m.settle(t, 5*time.Second)
		if record, _ := m.log.Lookup(wire.AppID{}, r.id, m.now); m.crashes != 1+maxBlames || record.Action() != Quarantined {
			t.Errorf("%d backends have stopped, and the room has the record %+v", m.crashes, record)
		}
		m.checkInnocent(t, r)
	})
}

func TestHandlerThatCrashesNowAndThenIsQuarantined(t *testing.T) {
	forEachNeighbourhood(t, func(t *testing.T, m *model) {
		r := m.addRoom(0, 0)
		for crashed := true; crashed && m.crashes < 20; crashed = m.runBackend(5*time.Second, false) {
			r.jobs = slices.Repeat([]job{{Call: Call{Handler: wire.HandlerDo}}}, 300)
			r.jobs[299].fatal = true
		}
		if record, _ := m.log.Lookup(wire.AppID{}, r.id, m.now); m.crashes != 1+maxBlames || record.Action() != Quarantined {
			t.Errorf("%d backends have stopped, and the room has the record %+v", m.crashes, record)
		}
		m.checkInnocent(t, r)
	})
}

func TestKilledBackendsConvictNoRoom(t *testing.T) {
	forEachNeighbourhood(t, func(t *testing.T, m *model) {
		busy := m.addRoom(5000, 50*ms)
		for i := 1; i < len(busy.jobs); i += 2 {
			busy.jobs[i].Call = Call{Handler: wire.HandlerSave}
		}
		for range 20 {
			m.runBackend(2*time.Second+m.upTo(time.Second), true)
		}
		m.checkInnocent(t)
	})
}
