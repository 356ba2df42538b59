package sdk

import (
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// sdk/js/backend/stalls.js has the same rules and times.
const (
	// stallAfter is how long a room must stand still to be reported. The nodes take up to 750 ms more to tell its clients.
	stallAfter         = time.Second
	stallCheckInterval = 100 * time.Millisecond
)

// stallCause is something other than its own handlers that can stop a room.
type stallCause struct {
	reason wire.WaitReason // for its clients
	text   string          // for the log and for operators, at most wire.MaxReason bytes
}

var (
	stallOverdueCommit = stallCause{wire.WaitSlowStore, "no commit to the store has succeeded within PauseAfter, so the room pauses until one does"}
	stallLead          = stallCause{wire.WaitSlowStore, "a client has sent too much that the store has yet to commit"}
	stallSave          = stallCause{wire.WaitSlowStore, "the store is slow to save the room"}
	stallOpen          = stallCause{wire.WaitLoading, "the store is slow to load the room"}
	stallPrevious      = stallCause{wire.WaitLoading, "the room's previous copy on this backend has yet to end"}
	stallSearch        = stallCause{wire.WaitLoading, "the room could not be saved, and now runs Save around each message to find the cause"}
	stallRelease       = stallCause{wire.WaitMoving, "the room is leaving its backend, and waits for its requests, for its node or after a failure"}
	stallLease         = stallCause{wire.WaitNoLease, "the backend has no lease, because it is stopping, or its node is unreachable, slow or without a quorum"}
	stallCongestion    = stallCause{wire.WaitCongested, "the tunnel is congested, because the room sends more than its node can pass on"}
)

// stalls knows which rooms stand still because of the SDK, and tells the log and the node of those that do so for long. Every wait
// of a room's worker, except in a handler's own code, belongs between begin and its end. It is safe for concurrent use.
type stalls struct {
	mu       sync.Mutex
	rooms    map[*Room]*stall
	watching bool // watch is running
	log      stallLog
}

// stall is the time in which a room has at least one wait.
type stall struct {
	since  time.Time
	causes []*stallCause // oldest first
	told   *stallCause   // nil until the stall is reported
	toldOn *attachment
}

// cause returns the oldest cause for the newest reason. The wait for one commit thus does not hide why the room needs it.
func (st *stall) cause() *stallCause {
	reason := st.causes[len(st.causes)-1].reason
	return st.causes[slices.IndexFunc(st.causes, func(c *stallCause) bool { return c.reason == reason })]
}

// begin records that r waits, until end is called or r is gone. The caller must not hold r.mu.
func (s *stalls) begin(r *Room, cause *stallCause) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rooms == nil {
		s.rooms = make(map[*Room]*stall)
	}
	st := s.rooms[r]
	if st == nil {
		st = &stall{since: time.Now()}
		s.rooms[r] = st
	}
	st.causes = append(st.causes, cause)
	if !s.watching {
		s.watching = true
		r.b.wg.Go(func() { s.watch(r.b) })
	}
	return func() { s.end(r, st, cause) }
}

func (s *stalls) end(r *Room, st *stall, cause *stallCause) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(st.causes, cause)
	st.causes = slices.Delete(st.causes, i, i+1)
	if len(st.causes) == 0 && s.rooms[r] == st {
		s.remove(r, st)
	}
}

// remove is called with s.mu held.
func (s *stalls) remove(r *Room, st *stall) {
	delete(s.rooms, r)
	if st.toldOn != nil {
		st.toldOn.tun.ReportStall(r.id, r.epoch, wire.NotWaiting, "")
		st.toldOn.scheduleFlush()
	}
}

// watch runs while there is a stall or an unwritten line, and at most until the backend stops.
func (s *stalls) watch(b *Backend) {
	tick := time.NewTicker(stallCheckInterval)
	defer tick.Stop()
	for more := true; more; {
		select {
		case <-tick.C:
		case <-b.stopped:
			s.reset()
			return
		}
		var lines []stallLine
		lines, more = s.check()
		for _, line := range lines {
			line.write(b.cfg.Log)
		}
	}
}

func (s *stalls) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rooms, s.watching, s.log = nil, false, stallLog{}
}

// check reports the stalls that are long enough. It returns the lines for the log, and whether watch must go on.
func (s *stalls) check() (lines []stallLine, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, stalled := time.Now(), 0
	for r, st := range s.rooms {
		if r.inPhase(phaseGone) {
			s.remove(r, st)
		} else if now.Sub(st.since) >= stallAfter {
			stalled++
			s.report(r, st)
		}
	}
	lines = s.log.take(now, stalled)
	s.watching = len(s.rooms) > 0 || s.log.hasPending()
	return lines, s.watching
}

// report passes on a new cause, and repeats the current one on a new tunnel. It is called with s.mu held.
func (s *stalls) report(r *Room, st *stall) {
	cause, att := st.cause(), r.b.attached.Load()
	if cause != st.told {
		s.log.add(cause, r.id)
	}
	if att != nil && (cause != st.told || att != st.toldOn) {
		att.tun.ReportStall(r.id, r.epoch, cause.reason, cause.text)
		att.scheduleFlush()
	}
	st.told, st.toldOn = cause, att
}

// beginStall records that the room stands still, until end is called. The caller must not hold r.mu.
func (r *Room) beginStall(cause *stallCause) (end func()) { return r.b.stalls.begin(r, cause) }

// beginRelease records that a leaving room serves its sessions no more, until it is gone. An empty room keeps nobody waiting.
func (r *Room) beginRelease() {
	if len(r.copySessions()) > 0 {
		r.beginStall(&stallRelease)
	}
}

// awaitSpace blocks a sender until the tunnel has space. That stops the room only if its worker is busy.
func (r *Room) awaitSpace(space <-chan struct{}) {
	r.mu.Lock()
	running := r.inbox.running
	r.mu.Unlock()
	if running {
		defer r.beginStall(&stallCongestion)()
	}
	<-space
}
