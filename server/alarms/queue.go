package alarms

import (
	"container/heap"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// headStart is how long before its time a room is woken, so that it is loaded when its alarm is due.
	headStart = time.Second
	// maxWakes is the number of an app's concurrent wakes. It leaves half of the router's concurrent placements to players.
	maxWakes = 32
	// slowWake is how long a wake counts against maxWakes, so that rooms that hang in loading do not hold up the others.
	slowWake    = time.Second
	wakeTimeout = time.Minute
	// maxSleep bounds the delay that a step of the clock causes.
	maxSleep = 10 * time.Second
	// quietAttempts is the number of wakes that may fail without a warning. One that crosses a release or a crash does.
	quietAttempts = 2
)

// queue wakes the rooms of one app. Its methods require Waker.mu.
type queue struct {
	waker *Waker
	ctx   context.Context // ends with the leadership
	app   wire.AppID

	rooms      map[wire.RoomID]*room
	schedule   schedule
	timer      *time.Timer // calls advance when the first room of the schedule is due
	hasBackend bool        // a backend takes new rooms
	running    int         // wakes that count against maxWakes
	parked     int         // rooms with isParked
	failed     int         // rooms with a failure
}

func newQueue(ctx context.Context, w *Waker, app wire.AppID) *queue {
	q := &queue{waker: w, ctx: ctx, app: app, rooms: map[wire.RoomID]*room{}}
	q.timer = time.AfterFunc(maxSleep, func() { q.update(func() {}) })
	q.backendsChanged()
	return q
}

// update takes Waker.mu for a change that does not come from the table.
func (q *queue) update(change func()) {
	q.waker.mu.Lock()
	defer q.waker.mu.Unlock()
	if q.ctx.Err() == nil && q.waker.apps[q.app] == q {
		change()
		q.advance()
	}
}

// refresh compares a room with the table, and schedules its next wake if it needs one.
func (q *queue) refresh(id wire.RoomID) {
	// A release changes the row and the reminder at once. In this order, a missing row never meets the reminder from before.
	row, _ := q.waker.cfg.Table.Lookup(q.app, id)
	reminder, exists := q.waker.cfg.Table.Reminder(q.app, id)
	r := q.rooms[id]
	switch {
	case r == nil && !exists, r != nil && r.isWaking:
		return
	case r == nil:
		r = &room{id: id, index: unscheduled}
		q.rooms[id] = r
	}
	if r.index != unscheduled {
		heap.Remove(&q.schedule, r.index)
	}
	if r.isParked {
		r.isParked = false
		q.parked--
	}
	if !exists {
		q.setFailure(r, 0)
		delete(q.rooms, id)
		return
	}
	now := time.Now()
	r.held = reminder.Held()
	if !r.held && (reminder.At != r.at || r.at > now.Add(headStart).UnixMilli()) { // the room has come to rest since its last wake
		r.at, r.attempts, r.notBefore = reminder.At, 0, 0
		q.setFailure(r, 0)
	}
	r.plan(row, now)
	heap.Push(&q.schedule, r)
}

func (q *queue) refreshAll() {
	q.backendsChanged()
	for id := range q.rooms {
		q.refresh(id)
	}
}

// backendsChanged refreshes the rooms that are due. A new backend may load those that have failed, so they wait no longer, unless
// their wake may have crashed its backend.
func (q *queue) backendsChanged() {
	q.hasBackend = slices.ContainsFunc(q.waker.cfg.Table.Candidates(q.app, nil), func(c placement.Candidate) bool { return !c.Draining })
	for id, r := range q.rooms {
		if r.failure != 0 && r.failure != wire.CodeUndelivered {
			r.notBefore = 0
		}
		if r.attempts > 0 || r.isParked || r.failure != 0 {
			q.refresh(id)
		}
	}
}

func (q *queue) setFailure(r *room, code wire.Code) {
	if r.failure != 0 {
		q.failed--
	}
	if r.failure = code; code != 0 {
		q.failed++
	}
}

// advance starts the wakes that are due, and sets the timer for the next. It drops an empty queue.
func (q *queue) advance() {
	q.timer.Stop()
	for len(q.schedule) > 0 && q.running < maxWakes {
		if wait := q.schedule[0].wakeAt - time.Now().UnixMilli(); wait > 0 {
			q.timer.Reset(time.Duration(min(wait, maxSleep.Milliseconds())) * time.Millisecond)
			return
		}
		r := heap.Pop(&q.schedule).(*room)
		row, _ := q.waker.cfg.Table.Lookup(q.app, r.id)
		if !isPlaced(row) && q.setAside(r) {
			continue
		}
		r.isWaking = true
		q.running++
		q.waker.wakes.Go(func() { q.wake(r, row) })
	}
	if len(q.rooms) == 0 {
		delete(q.waker.apps, q.app)
	}
}

// setAside reports whether no backend may take a room now. Its wake would only wait, and hold up the rooms behind it.
func (q *queue) setAside(r *room) bool {
	cfg := &q.waker.cfg
	switch kept := cfg.KeptVersion(q.app, r.id); {
	case !q.hasBackend:
		q.park(r, wire.CodeNoBackend.Reason())
	case !kept.Lapses.IsZero():
		q.setFailure(r, wire.CodeNoBackend)
		r.reason, r.wakeAt = kept.Reason(), kept.Lapses.UnixMilli()+1
		heap.Push(&q.schedule, r)
	case cfg.Table.AwaitsStore(q.app, r.id):
		q.park(r, edge.ReasonOtherStore)
	default:
		return false
	}
	return true
}

func (q *queue) park(r *room, reason string) {
	r.isParked, r.reason = true, reason
	q.parked++
}

// wake runs without Waker.mu.
func (q *queue) wake(r *room, before placement.Row) {
	ctx, cancel := context.WithTimeout(q.ctx, wakeTimeout)
	defer cancel()
	free := sync.OnceFunc(func() { q.running-- })
	slow := time.AfterFunc(slowWake, func() { q.update(free) })
	defer slow.Stop()
	epoch, why := q.waker.cfg.Wake(ctx, q.app, r.id)
	q.update(func() {
		free()
		r.endWake(time.Now())
		if why == nil {
			q.succeed(r, epoch, before)
		} else {
			q.fail(r, why)
		}
		q.refresh(r.id)
	})
}

func (q *queue) succeed(r *room, epoch wire.Epoch, row placement.Row) {
	if q.waker.stats.Loaded.Add(1); !r.held && r.epoch == 0 {
		q.waker.stats.Lateness.Observe(max(r.wokenAt.Sub(time.UnixMilli(r.at)), 0))
	}
	if row.Epoch != epoch { // the wake has placed the room
		row, _ = q.waker.cfg.Table.Lookup(q.app, r.id)
	}
	r.epoch, r.gen = epoch, row.Gen
	q.setFailure(r, 0)
}

func (q *queue) fail(r *room, why *entrance.Refusal) {
	r.epoch = 0
	q.setFailure(r, why.Code)
	q.waker.stats.Failed.Add(1)
	r.reason = why.Reason
	if r.reason == "" || why.ByBackend && why.Code != wire.CodeNoRequests { // a game's own text stays out of the log
		r.reason = why.Code.Reason()
	}
	if r.attempts <= quietAttempts {
		return
	}
	app := q.app.String()
	q.waker.warnings.Log(slog.LevelWarn, app+why.Code.Reason(),
		"a room failed to load for its alarm; trying again with growing pauses; see 'trunkline rooms overdue'",
		"app", app, "room", r.id.String(), "code", int(why.Code), "reason", r.reason)
}
