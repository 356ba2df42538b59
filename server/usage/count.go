package usage

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/wire"
)

// These constants bound the recorder's memory, and the share of the log that one client can take.
const (
	maxApps            = 10_000
	maxUnwrittenPerApp = 16 << 20 // bytes of events
	maxUnwritten       = 64 << 20
	maxChunkEvents     = 128
	maxChunkSpan       = time.Minute

	maxEventsPerMinute    = 60 // for one user, room or backend
	maxAnonymousPerMinute = 6  // for all refusals without a valid token
	maxLimitedSubjects    = 200_000
)

// app holds one app's open periods and unwritten events.
type app struct {
	players map[string]uint64 // open sessions, by transport

	minute     time.Time // the minute of recent
	clockSteps uint64
	recent     totals // not yet added to periods
	periods    map[periodKey]*period
	sinceStart totals // for Prometheus
	gauges     totals // the latest samples

	unwritten int       // bytes of events
	chunks    [2]*chunk // by class
}

type periodKey struct {
	step  step
	start int64 // Unix seconds
}

type period struct {
	totals
	// at exceeds the start by a nanosecond for each time that the clock was set back. A reopened period thus adds a record,
	// instead of replacing the finished one.
	at                  uint64
	users               *userSample // only for a day
	changed, usersAdded bool
}

// A chunk has events of one app, class and day, within maxChunkSpan of each other.
type chunk struct {
	encoder
	app            wire.AppID
	class          class
	oldest, newest time.Time
	events         int
}

func (c *chunk) accepts(t time.Time) bool {
	return c != nil && c.events < maxChunkEvents && t.Sub(c.oldest).Abs() < maxChunkSpan/2 && t.Truncate(day).Equal(c.oldest.Truncate(day))
}

// now ignores small steps back of the clock, so that a finished period stays finished. The caller must hold r.mu.
func (r *Recorder) now() time.Time {
	switch t := r.cfg.Now().Round(0); {
	case t.After(r.latest):
		r.latest = t
	case r.latest.Sub(t) > time.Minute:
		r.latest = t
		r.clockSteps++
		if t.Before(r.run.start) {
			r.run.start = t
		}
	}
	return r.latest
}

// isFull reports whether a resource of all apps has no room for an app. Unlisted apps leave half of it free.
func (r *Recorder) isFull(id wire.AppID, used, capacity int) bool {
	return used >= capacity || used >= capacity/2 && r.cfg.IsListed != nil && !r.cfg.IsListed(id)
}

// app returns the state of an app for the current minute, or nil if there are too many apps. The caller must hold r.mu.
func (r *Recorder) app(id wire.AppID) *app {
	a := r.apps[id]
	if a == nil {
		if r.isFull(id, len(r.apps), maxApps) {
			return nil
		}
		a = &app{players: map[string]uint64{}, periods: map[periodKey]*period{}}
		r.apps[id] = a
	}
	if minute := r.now().Truncate(time.Minute); !minute.Equal(a.minute) {
		a.addRecent()
		a.minute = minute
	}
	a.clockSteps = r.clockSteps
	return a
}

func (a *app) period(s step) *period {
	key := periodKey{s, a.minute.Truncate(s.length).Unix()}
	if a.periods[key] == nil {
		a.periods[key] = &period{at: nanosOf(time.Unix(key.start, 0)) + a.clockSteps, users: newSample()}
	}
	return a.periods[key]
}

func (a *app) addRecent() {
	if a.recent.series == nil {
		return
	}
	for _, s := range steps {
		p := a.period(s)
		p.merge(&a.recent)
		p.changed = true
	}
	a.sinceStart.merge(&a.recent)
	a.recent = totals{}
}

// hash returns a hash that cannot be computed without the cluster's key. A client therefore cannot choose whether it is sampled.
func (r *Recorder) hash(app wire.AppID, subject, name string) uint64 {
	b := append(append(make([]byte, 0, 192), r.cfg.Key[:]...), app[:]...)
	sum := sha256.Sum256(append(append(b, subject...), name...))
	return binary.BigEndian.Uint64(sum[:])
}

func (r *Recorder) userHash(app wire.AppID, user string) uint64 { return r.hash(app, "user ", user) }

// subjectOf returns the hash of an event, and the number of events per minute that may have this hash.
func (r *Recorder) subjectOf(app wire.AppID, e *admin.Event) (hash uint64, limit uint8) {
	const keptOnAnyDay = math.MaxUint32 << 32
	switch {
	case e.User != "":
		return r.userHash(app, e.User), maxEventsPerMinute
	case e.Kind == admin.EventRefused:
		return r.hash(app, "anonymous", ""), maxAnonymousPerMinute
	case e.Room != "":
		return r.hash(app, "room ", e.Room), maxEventsPerMinute
	}
	return r.hash(app, "backend ", e.Backend) & keptOnAnyDay, maxEventsPerMinute
}

// Record counts an event, and adds it to the log. It completes the fields App and Text. It returns false if the event's user,
// room or backend has exceeded its events for this minute. The first such event becomes [admin.EventLimited] instead.
func (r *Recorder) Record(id wire.AppID, e *admin.Event) bool {
	hash, limit := r.subjectOf(id, e)
	if !r.countAndLog(id, e, hash, limit) {
		return false
	}
	e.App, e.Time, e.Text = id.String(), e.Time.UTC(), describe(e)
	return true
}

func (r *Recorder) countAndLog(id wire.AppID, e *admin.Event, hash uint64, limit uint8) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.app(id)
	if a == nil {
		return false
	}
	a.count(e, hash)
	if !a.minute.Equal(r.limitedMinute) {
		r.limitedMinute, r.eventsBySubject = a.minute, map[uint64]uint8{}
	}
	switch seen := r.eventsBySubject[hash]; {
	case seen > limit:
		return false
	case seen == limit:
		*e = admin.Event{Time: e.Time, Kind: admin.EventLimited, User: e.User, Name: e.Name, Room: e.Room, Backend: e.Backend, NodeID: e.NodeID, Region: e.Region}
		fallthrough
	case seen > 0 || len(r.eventsBySubject) < maxLimitedSubjects:
		r.eventsBySubject[hash]++
	}
	r.log(id, a, &loggedEvent{*e, hash})
	return true
}

func (r *Recorder) log(id wire.AppID, a *app, e *loggedEvent) {
	if a.unwritten >= maxUnwrittenPerApp || r.isFull(id, r.unwritten, maxUnwritten) {
		r.droppedEvents++
		return
	}
	class := ofUsers
	if e.User == "" {
		class = ofRooms
	}
	if !a.chunks[class].accepts(e.Time) {
		a.chunks[class] = &chunk{app: id, class: class, oldest: e.Time}
		r.chunks = append(r.chunks, a.chunks[class])
	}
	c := a.chunks[class]
	before := len(c.b)
	e.encode(&c.encoder)
	if c.events++; e.Time.After(c.newest) {
		c.newest = e.Time
	}
	if c.events == maxChunkEvents {
		c.seen = nil // takes more memory than the events
	}
	a.unwritten += len(c.b) - before
	r.unwritten += len(c.b) - before
}

func (a *app) count(e *admin.Event, hash uint64) {
	t := &a.recent
	switch e.Kind {
	case admin.EventJoined:
		t.add("joins", 1, "transport", e.Transport, "backend", e.Backend)
		a.addPlayer(e.Transport, hash)
	case admin.EventResumed:
		t.add("resumes", 1, "transport", e.Transport, "backend", e.Backend)
		a.addPlayer(e.Transport, hash)
	case admin.EventLeft, admin.EventDisconnected:
		t.add("ends", 1, "transport", e.Transport, "reason", e.Reason+faultSeparator+e.Fault, "fault", e.Fault)
		a.raisePlayers(e.Transport)
		a.addUser(hash)
		a.players[e.Transport] = max(a.players[e.Transport], 1) - 1
	case admin.EventRefused:
		t.add("refusals", 1, "transport", e.Transport, "reason", e.Reason+faultSeparator+e.Fault, "fault", e.Fault)
	case admin.EventMoved:
		t.add("moves", 1, "backend", e.Previous)
		fallthrough
	case admin.EventUnserved:
		t.observe("failover_gap", time.Duration(e.WaitedMillis*float64(time.Millisecond)), "backend", e.Previous)
	}
	if e.User != "" && e.Backend != "" && e.Kind != admin.EventRefused { // the samples can miss a short session
		t.of(seriesKey{"players", "backend", e.Backend}).raise(0, 1)
	}
}

func (a *app) addPlayer(transport string, hash uint64) {
	a.players[transport]++
	a.raisePlayers(transport)
	a.addUser(hash)
}

func (a *app) allPlayers() (sum uint64) {
	for _, n := range a.players {
		sum += n
	}
	return sum
}

func (a *app) raisePlayers(transport string) {
	a.recent.of(seriesKey{metric: "players"}).raise(0, a.allPlayers())
	a.recent.of(seriesKey{"players", "transport", transport}).raise(0, a.players[transport])
}

func (a *app) addUser(hash uint64) {
	p := a.period(dayStep)
	p.usersAdded = p.users.add(uint32(hash>>32)) || p.usersAdded
}

// JoinTime holds the parts of the time that a join took.
type JoinTime struct{ Handshake, Login, Backend time.Duration }

// Total returns the sum of the parts.
func (j JoinTime) Total() time.Duration { return j.Handshake + j.Login + j.Backend }

// RecordJoinTime counts the duration of a join.
func (r *Recorder) RecordJoinTime(id wire.AppID, transport string, j JoinTime) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.app(id); a != nil {
		a.recent.observe("join_time", j.Total(), "transport", transport)
		a.recent.of(seriesKey{"join_time", "part", "handshake"}).observe(j.Handshake)
		a.recent.of(seriesKey{"join_time", "part", "login"}).observe(j.Login)
		a.recent.of(seriesKey{"join_time", "part", "backend"}).observe(j.Backend)
	}
}

// Traffic describes one session since its previous measurement.
type Traffic struct {
	User, Transport, Backend string
	RTT                      time.Duration // 0 if unknown
	BytesIn, BytesOut        uint64
	PacketsOut, PacketsLost  uint64
}

// RecordTraffic counts a measurement. It also counts the user for today, because a session may have begun yesterday.
func (r *Recorder) RecordTraffic(id wire.AppID, m Traffic) {
	hash := r.userHash(id, m.User)
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.app(id)
	if a == nil {
		return
	}
	a.addUser(hash)
	a.recent.add("bytes_in", m.BytesIn, "transport", m.Transport, "backend", m.Backend)
	a.recent.add("bytes_out", m.BytesOut, "transport", m.Transport, "backend", m.Backend)
	if m.RTT > 0 {
		a.recent.observe("rtt", m.RTT, "transport", m.Transport)
	}
	if m.PacketsOut+m.PacketsLost > 0 {
		a.recent.update("loss", func(c *cells) { c.merge("loss", cells{m.PacketsOut, m.PacketsLost}) }, "transport", m.Transport)
	}
}

// Backend describes a backend as this node sees it.
type Backend struct {
	App      wire.AppID
	Name     string
	Sessions int // of this node's clients

	// Attached reports whether this node holds the backend's tunnel. Only then the recorder reads the fields below.
	Attached      bool
	Rooms, Queued int
	RTT           time.Duration
}

// sampleGauges records the gauges. All nodes call it at the same multiples of sampleInterval.
func (r *Recorder) sampleGauges(backends []Backend) {
	r.mu.Lock()
	defer r.mu.Unlock()
	gauges := map[wire.AppID]*totals{}
	of := func(id wire.AppID) *totals {
		if gauges[id] == nil {
			gauges[id] = &totals{}
		}
		return gauges[id]
	}
	for id, a := range r.apps {
		for transport, n := range a.players {
			of(id).add("players", n, "transport", transport)
		}
	}
	for _, b := range backends {
		if b.Sessions > 0 {
			*of(b.App).of(seriesKey{"players", "backend", b.Name}).at(0) += uint64(b.Sessions)
		}
		if !b.Attached {
			continue
		}
		of(b.App).add("backends", 1, "backend", b.Name)
		of(b.App).add("rooms", uint64(b.Rooms), "backend", b.Name)
		of(b.App).add("tunnel_queue", uint64(b.Queued), "backend", b.Name)
		if a := r.app(b.App); a != nil && b.RTT > 0 {
			a.recent.observe("tunnel_rtt", b.RTT, "backend", b.Name)
		}
	}
	at := r.now().Truncate(sampleInterval)
	repeated := r.markSampled(at)
	for id, a := range r.apps {
		a.gauges = *of(id)
		r.app(id).addSamples(at, repeated)
	}
}

// A span is a time of uninterrupted samples.
type span struct{ first, last time.Time }

// markSampled reports whether the recorder has sampled a moment before, because the clock was set back. A query would add
// both samples. The caller must hold r.mu.
func (r *Recorder) markSampled(at time.Time) (repeated bool) {
	const maxSpans = 16
	if slices.ContainsFunc(r.sampled, func(s span) bool { return !at.Before(s.first) && !at.After(s.last) }) {
		return true
	}
	if i := slices.IndexFunc(r.sampled, func(s span) bool { return at.After(s.last) && at.Sub(s.last) <= time.Minute }); i >= 0 {
		r.sampled[i].last = at
	} else {
		r.sampled = append(r.sampled[max(len(r.sampled)-maxSpans+1, 0):], span{at, at})
	}
	return false
}

func (a *app) addSamples(at time.Time, repeated bool) {
	for key, value := range a.gauges.series {
		a.recent.of(key).raise(0, value.get(0))
		for _, s := range steps {
			if offset := at.Sub(a.minute.Truncate(s.length)); !repeated && offset >= 0 && offset%s.slotOf(key) == 0 {
				a.period(s).of(key).raise(1+int(offset/s.slotOf(key)), value.get(0))
			}
		}
	}
}
