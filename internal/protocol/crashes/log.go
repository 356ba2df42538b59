package crashes

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// TTL is how long a record lasts after its last report, and the longest time between two crashes in a row.
	TTL = 10 * time.Minute
	// untracedCrashes is the number of crashes in a row after which an app's rooms are traced. A single crash is no sign of a faulty room.
	untracedCrashes = 2
	// shortestTrace is how long a room is traced at first, which covers the calls that it repeats after a failover. The SDKs leave out
	// calls if tracing slows a room, and may then miss the fatal call. So the time doubles while crashes go on and no fatal call is found.
	shortestTrace     = 30 * time.Second
	maxTraceDoublings = 4

	// maxAppRecords and maxRecords limit a Log's records of one app and of all apps. Each app may have minAppRecords even in a full Log.
	maxAppRecords = 10_000
	maxRecords    = 100_000
	minAppRecords = 100
)

// A Report tells all nodes how a backend's tunnel has ended, and carries the new crash records of the rooms concerned. It counts only once
// the backend is gone, because a backend that returns with its rooms has not crashed.
type Report struct {
	Header
	Records []Record
	Culprit Culprit // set after a Timeout. It travels apart from the records, after them

	isForecast bool // see Log.AddForecast
}

// Header is the part of a Report that has a fixed size. It names the app, the backend, its tunnel and its version, and says whether the
// shutdown was orderly. A long Report travels as several with the same Header.
type Header struct {
	App     wire.AppID
	Backend wire.BackendID // 0 if the report is of no crash, and counts at once
	Gen     wire.Gen       // of the tunnel that has ended
	Version uint64         // the VersionHash of the backend's version
	Orderly bool           // the backend has announced its shutdown
}

// Backends tells a Log which backends are alive.
type Backends interface {
	// Gen returns the generation of a backend's latest tunnel, or 0 if the backend is gone.
	Gen(id wire.BackendID) wire.Gen
	// Oldest returns the ID of an app's oldest live backend, or 0 if the app has none.
	Oldest(app wire.AppID) wire.BackendID
}

// A Log has the crash records of all rooms, as one node knows them from Reports. It is safe for concurrent use.
type Log struct {
	// Backends tells the Log which backends are alive. This field must be set before the Log is used.
	Backends Backends
	// OnCause, if set, is called with the Log locked, and with the most probable cause of a crash. isFatal tells whether that crash
	// has shown the call to be fatal.
	OnCause func(app wire.AppID, record Record, isFatal bool)

	mu   sync.Mutex             // guards the fields below, and each appLog
	apps map[wire.AppID]*appLog // nil until the first report; Sweep removes an app of which nothing is left
	size int                    // the records of all apps, those in pending reports included
}

// appLog is one app's part of a Log: its rooms' crash records, the reports that do not count yet, and its latest crashes.
type appLog struct {
	records map[wire.RoomID]entry // contains no empty record
	pending []Report              // reports whose backend is still live, and has not attached again
	size    int                   // the number of records in records and pending

	// These fields describe the latest crashes of the app's backends, and are zero until a crash has counted.
	lastCrash    Header    // distinguishes a further part of the last report from a new crash
	versions     [4]uint64 // the hashes of the last crashes' versions, the newest first
	crashedAt    time.Time // when lastCrash was applied
	crashesInRow int       // each within TTL of the one before; a finding sets it back to untracedCrashes

	lostNodes  []wire.LeaseID // the owner nodes that have died with a backend of the app, each within TTL of the one before
	lostNodeAt time.Time      // when the last one was noticed, here or by a peer, or zero
}

type entry struct {
	Record
	crashedAt time.Time // when the last crash of a backend that had the room was applied, or zero
	expires   time.Time // TTL after the room's last report, or the end of a longer refusal
	function  string    // the Culprit of Record.Fatal[0], if known
}

// Add queues a crash report, or a part of one, and cuts off its last records if they exceed the Log's limits. A first record with a fatal
// call may exceed them. Add then applies the app's queued reports whose backends are gone, and drops those whose backends have returned.
func (l *Log) Add(report Report, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	a := l.findOrAdd(report.App)
	l.dropForecast(a, report.Backend)
	l.queue(a, report, now)
}

func (l *Log) findOrAdd(app wire.AppID) *appLog {
	if l.apps == nil {
		l.apps = make(map[wire.AppID]*appLog)
	}
	if l.apps[app] == nil {
		l.apps[app] = &appLog{records: make(map[wire.RoomID]entry)}
	}
	return l.apps[app]
}

// space returns how many more records an app may have.
func (l *Log) space(a *appLog) int {
	return max(min(maxAppRecords-a.size, maxRecords-l.size), minAppRecords-a.size, 0)
}

func (l *Log) queue(a *appLog, report Report, now time.Time) {
	space := l.space(a)
	if len(report.Records) > space && report.Records[0].HasFatalCall() && a.size < 2*maxAppRecords {
		space = max(space, 1) // suspects must not crowd out a room with a fatal call
	}
	report.Records = report.Records[:min(len(report.Records), space)]

	l.resize(a, len(report.Records))
	a.pending = append(a.pending, report)
	l.settle(a, now)
}

func (l *Log) resize(a *appLog, by int) {
	a.size += by
	l.size += by
}

// settle applies an app's pending reports whose backends are gone, and drops those of backends that have returned. The others stay pending.
func (l *Log) settle(a *appLog, now time.Time) {
	a.pending = slices.DeleteFunc(a.pending, func(report Report) bool {
		gen := l.Backends.Gen(report.Backend)
		if gen != 0 && gen <= report.Gen {
			return false
		}
		l.resize(a, -len(report.Records))
		if gen == 0 {
			l.apply(a, report, now)
		}
		return true
	})
}

func (l *Log) apply(a *appLog, report Report, now time.Time) {
	if report.Orderly {
		a.liftAfterDeploy(l.Backends.Oldest(report.App))
		return
	}

	isNewCrash := report.Backend != 0 && report.Header != a.lastCrash
	if isNewCrash {
		a.addCrash(report.Header, now)
	}

	for i, record := range report.Records {
		old := a.records[record.Room]
		if record.At < old.At { // another backend has shown a fatal call of the room meanwhile
			continue
		}

		isFatal := record.At > old.At
		if isFatal {
			record.Versions = a.versions // the first crashes are not traced, so any of these may have been the room's
			a.crashesInRow = untracedCrashes
		} else { // the owner node's copy may be older than a deploy
			record.Lifted = record.Lifted || old.Lifted
		}
		isCause := isNewCrash && i == 0 && (isFatal || record.Crashes > old.Crashes)
		if l.OnCause != nil && isCause {
			l.OnCause(report.App, record, isFatal)
		}

		updated := entry{Record: record, crashedAt: old.crashedAt, expires: now.Add(TTL)}
		if report.Backend != 0 {
			updated.crashedAt = now
		}
		if record.HasTimedOut() && record.RefusedUntil().After(updated.expires) {
			updated.expires = record.RefusedUntil()
		}
		if !isFatal {
			updated.function = old.function
		}
		l.store(a, updated)
	}

	if e, known := a.records[report.Culprit.Room]; known && report.Culprit.Function != "" {
		e.function = report.Culprit.Function
		a.records[e.Room] = e
	}
}

// store replaces a room's entry, or deletes it if the new record is empty, and adjusts the app's and the Log's counts of records.
func (l *Log) store(a *appLog, e entry) {
	before := len(a.records)
	if e.Record == (Record{Room: e.Room}) {
		delete(a.records, e.Room)
	} else {
		a.records[e.Room] = e
	}
	l.resize(a, len(a.records)-before)
}

func (a *appLog) countCrash(now time.Time) {
	if now.Sub(a.crashedAt) >= TTL {
		a.crashesInRow = 0
	}
	a.crashesInRow++
	a.crashedAt = now
}

func (a *appLog) addCrash(crash Header, now time.Time) {
	a.countCrash(now)
	a.lastCrash = crash
	copy(a.versions[1:], a.versions[:])
	a.versions[0] = crash.Version
}

// liftAfterDeploy lets each of the app's rooms run its refused calls again if every live backend has joined since the room's fatal call
// was found. It runs only after an orderly shutdown, so backends that merely crash and restart lift nothing.
func (a *appLog) liftAfterDeploy(oldest wire.BackendID) {
	for id, e := range a.records {
		if e.HasFatalCall() && (oldest == 0 || oldest > e.Newest) {
			e.Lifted = true
			a.records[id] = e
		}
	}
}

// Lookup applies the app's reports whose backends are gone, and returns a room's crash record as a Case. The Case asks for a trace if the
// room has a record or the app's backends have crashed repeatedly within TTL, and for a longer one while the crashes go on.
func (l *Log) Lookup(app wire.AppID, id wire.RoomID, now time.Time) Case {
	l.mu.Lock()
	defer l.mu.Unlock()

	a := l.apps[app]
	if a == nil {
		return Case{Record: Record{Room: id}}
	}
	l.settle(a, now)

	e, known := a.records[id]
	c := Case{Record: e.Record, CrashedAt: e.crashedAt, Function: e.function}
	c.Room = id
	if known || a.crashesInRow >= untracedCrashes && now.Sub(a.crashedAt) < TTL {
		c.TraceFor = shortestTrace << min(max(a.crashesInRow-untracedCrashes-1, 0), maxTraceDoublings)
		c.NeedsForecasts = now.Sub(a.lostNodeAt) < TTL
	}
	return c
}

// MayAffectLoads reports whether the app's pending report can change how its rooms are loaded. A first crash's report cannot, unless
// it names a room.
func (l *Log) MayAffectLoads(app wire.AppID, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	a := l.apps[app]
	return a != nil && (a.size > 0 || len(a.pending) > 1 || now.Sub(a.crashedAt) < TTL)
}

// Records applies an app's reports whose backends are gone, and returns all of its records.
func (l *Log) Records(app wire.AppID, now time.Time) (records []Record) {
	l.mu.Lock()
	defer l.mu.Unlock()

	a := l.apps[app]
	if a == nil {
		return nil
	}
	l.settle(a, now)
	for e := range maps.Values(a.records) {
		records = append(records, e.Record)
	}
	return records
}

// CrashingRooms applies the reports whose backends are gone, and then returns the records that have a fatal call, by app.
func (l *Log) CrashingRooms(now time.Time) map[wire.AppID][]Record {
	l.mu.Lock()
	defer l.mu.Unlock()

	crashing := make(map[wire.AppID][]Record)
	for app, a := range l.apps {
		l.settle(a, now)
		for e := range maps.Values(a.records) {
			if e.HasFatalCall() {
				crashing[app] = append(crashing[app], e.Record)
			}
		}
	}
	return crashing
}

// Sweep applies the pending reports whose backends are gone, and deletes expired records and the apps of which nothing is left.
func (l *Log) Sweep(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for app, a := range l.apps {
		l.settle(a, now)
		for id, e := range a.records {
			if now.After(e.expires) {
				delete(a.records, id)
				l.resize(a, -1)
			}
		}
		if a.size == 0 && len(a.pending) == 0 && now.Sub(a.crashedAt) >= TTL {
			delete(l.apps, app)
		}
	}
}
