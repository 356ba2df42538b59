package owner

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/sleep"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file lets requests finish before a room moves, a tunnel moves or a backend stops. Sessions are not affected.

const (
	// maxRequestHold is how long new requests wait for earlier ones at most, however long the stop time is.
	maxRequestHold = 10 * time.Second
	// shortHold is that limit for a request that may never end: one that has taken most of the stop time, or a possible long poll.
	shortHold = 3 * time.Second
	// quickRequests is the time within which the open requests must end, before new ones are made to wait.
	quickRequests = time.Second
	// answerWait is how long a GET that could be repeated may take to begin its response.
	answerWait = 250 * time.Millisecond
	finishPoll = 10 * time.Millisecond
)

// StopTime is the time that a planned stop gives to requests. The zero value gives none.
type StopTime struct {
	lastAdmission time.Time // a request that began later would have too little time
	lateAdmission time.Time // replaces lastAdmission while a request from before the stop is open
	end           time.Time
}

// StopWithin returns a stop time that begins now.
func StopWithin(d time.Duration) StopTime {
	end := time.Now().Add(min(d, tunnel.MaxFinishTime))
	return StopTime{lastAdmission: end.Add(-min(d/2, maxRequestHold)), lateAdmission: end.Add(-min(d/5, shortHold)), end: end}
}

// responseProgress is what the node has seen of a response. Only the tunnel's reader changes it.
type responseProgress struct{ begun, endless atomic.Bool }

func (p *responseProgress) observe(message []byte) {
	if p.begun.Load() || len(message) == 0 {
		return
	}
	flags := wire.ResponseFlags(message[0])
	if flags&(wire.ResponseWhole|wire.ResponseInterim) == 0 {
		var head wire.ResponseHead
		_, err := head.Cut(message) // the client's node rejects a malformed head
		p.endless.Store(err == nil && wire.IsEndless(string(head.Headers.Get("Content-Type"))))
	}
	p.begun.Store(flags&wire.ResponseInterim == 0)
}

// finisher waits for the requests of one room, or of all rooms of a tunnel.
type finisher struct {
	hosts         func() []*Host
	holds         *atomic.Int32    // the hosts open no request while it is above 0
	lastMember    uint64           // the serial of the newest member when the stop began
	isLastBackend func(*Host) bool // reports whether no backend could repeat a request; nil unless the backend stops
}

func (h *Host) finisher() finisher {
	return finisher{hosts: func() []*Host { return []*Host{h} }, holds: &h.requestHolds, lastMember: h.owner.lastMember.Load()}
}

func (t *Tunnel) finisher() finisher {
	return finisher{hosts: t.backend.allHosts, holds: &t.requestHolds, lastMember: t.owner.lastMember.Load()}
}

// finish returns when no request needs more time, when the stop time is over, or when ctx ends. New requests then wait for resume.
// Before that, they are served for as long as slow requests are open, so that one download does not halt a site.
func (f finisher) finish(ctx context.Context, stop StopTime) {
	// A possible long poll must not take the time that later requests need.
	needsTime := func(m *Member) bool {
		return f.needsTime(m) && (time.Now().Before(stop.lastAdmission) || !f.canRepeat(m))
	}
	for until := stop.lateAdmission; ; until = stop.lastAdmission {
		start := time.Now()
		f.awaitOpenRequests(ctx, until, needsTime)
		if time.Since(start) < quickRequests {
			break
		}
	}
	f.holds.Add(1)
	ctx, cancel := context.WithTimeout(ctx, maxRequestHold)
	defer cancel()
	heldAt := time.Now()
	f.awaitOpenRequests(ctx, stop.end, func(m *Member) bool { return f.needsTimeInHold(m, time.Since(heldAt)) })
}

// resume ends one hold, and opens the requests that have waited.
func (f finisher) resume() {
	f.holds.Add(-1)
	for _, h := range f.hosts() {
		h.room.Update(func() {
			for _, m := range h.Members() {
				if h.tunnel != nil && h.move == nil && m.info.Kind.IsRequest() && m.state == memberWaiting {
					m.Open(true)
				}
			}
		})
	}
}

// awaitOpenRequests waits for the requests that are open now.
func (f finisher) awaitOpenRequests(ctx context.Context, until time.Time, needsTime func(*Member) bool) {
	var open []*Member
	for _, h := range f.hosts() {
		open = append(open, h.openRequests()...)
	}
	start := time.Now()
	mustWait := func(m *Member) bool { return time.Since(start) < answerWait || needsTime(m) }
	for time.Now().Before(until) {
		open = slices.DeleteFunc(open, func(m *Member) bool {
			m.host.room.Lock()
			defer m.host.room.Unlock()
			return !m.isFiniteRequest()
		})
		if !slices.ContainsFunc(open, mustWait) || !sleep.For(ctx, finishPoll) {
			return
		}
	}
}

// needsTime reports whether to wait for an open request. A GET that has begun during the stop and has no response does not
// count, because each long poll is followed by another.
func (f finisher) needsTime(m *Member) bool {
	return !m.isUnansweredGet() || m.serial <= f.lastMember && !isLongPoll(m.info.Join)
}

// needsTimeInHold is needsTime while new requests wait, so that no poll can follow another.
func (f finisher) needsTimeInHold(m *Member, held time.Duration) bool {
	if !m.isUnansweredGet() {
		return true
	}
	return !isLongPoll(m.info.Join) && (held < shortHold || !f.canRepeat(m))
}

func (f finisher) canRepeat(m *Member) bool {
	return m.isUnansweredGet() && (f.isLastBackend == nil || !f.isLastBackend(m.host))
}

func (m *Member) isUnansweredGet() bool {
	return m.info.Kind == tunnel.SafeRequest && !m.response.begun.Load()
}

func isLongPoll(join []byte) bool {
	var body wire.JoinBody
	var head wire.RequestHead
	return body.Decode(join) == nil && head.Decode(body.Request) == nil && wire.IsLongPoll(string(head.Target))
}

// openRequests returns the room's open requests, except for wakes and endless streams. It locks the room.
func (h *Host) openRequests() (open []*Member) {
	h.room.Lock()
	defer h.room.Unlock()
	for _, m := range h.members {
		if m.isFiniteRequest() {
			open = append(open, m)
		}
	}
	return open
}

func (m *Member) isFiniteRequest() bool {
	isEndless := m.info.Kind == tunnel.SafeRequest && m.response.endless.Load()
	return m.state == memberOpen && m.info.Kind.IsRequest() && m.info.Kind != tunnel.Wake && !isEndless
}

// finishBeforeMove lets a room's requests finish while its sessions go on. New requests then wait for resume.
// If another move, such as a failover, begins meanwhile, finishBeforeMove waits for its end too.
func (t *Tunnel) finishBeforeMove(ctx context.Context, id wire.RoomID) (resume func()) {
	h := t.backend.host(id)
	if h == nil {
		return func() {}
	}
	f := h.finisher()
	wasMoving := h.isMoving()
	f.finish(ctx, t.stopTime())
	for !wasMoving && h.isMoving() && ctx.Err() == nil {
		sleep.For(ctx, finishPoll)
	}
	return f.resume
}

// isMoving locks the room.
func (h *Host) isMoving() bool {
	h.room.Lock()
	defer h.room.Unlock()
	return h.move != nil
}

// tailWait is how long the ends of responses may take to leave for their clients' nodes.
const tailWait = time.Second

// awaitTails waits for the responses that have ended on the tunnel, but still wait for a link.
func (t *Tunnel) awaitTails(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, tailWait)
	defer cancel()
	for t.owner.Remote.HasQueued(t.Backend) {
		if !sleep.For(ctx, finishPoll) {
			return
		}
	}
}
