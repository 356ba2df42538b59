package sdk

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// These times decide when a blocked room is reported, and how often that is checked. sdk/js/backend/room/stalls.js has the same ones.
const (
	// stallAfter is how long a room must stand still to be reported. The nodes take up to 750 ms more to tell its clients.
	stallAfter         = time.Second
	stallCheckInterval = 100 * time.Millisecond
)

// stallCause is something that can block a room. It has a reason for clients, and a text for operators.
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

// stalls tracks the rooms that are blocked, and reports those that stay so for stallAfter to the log and the node. Every wait
// of a room's worker outside a handler's own code must be enclosed by begin and its end function. It is safe for concurrent use.
type stalls struct {
	// These never change.
	workers  *workerPool                 // runs watch
	attached *atomic.Pointer[attachment] // the backend's tunnel
	logger   *slog.Logger

	mu       sync.Mutex          // guards the fields below, and each stall
	rooms    map[*roomEnv]*stall // the rooms that have a wait
	watching bool                // watch is running
	log      stallLog
}

// stall records a period in which a room is blocked without a break: its start, its causes, and what the node was told of it.
type stall struct {
	since  time.Time     // the start of the first wait
	causes []*stallCause // oldest first
	slow   handlerCall   // the call that blocks the room, or zero
	told   *stallCause   // the cause that was last reported; nil until the stall is reported
	toldOn *attachment   // the tunnel that knows of told, or nil
}

func (st *stall) isOver() bool { return len(st.causes) == 0 && st.slow == 0 }

// cause returns the cause to report: the oldest one with the same reason as the newest. If a room waits for a commit in the course of a
// longer wait, the report thus names the longer wait, which says why the room needs the commit. A slow handler takes precedence,
// because a move waits for it, unless it is itself waiting to send.
func (st *stall) cause() *stallCause {
	if st.slow != 0 && !slices.Contains(st.causes, &stallCongestion) {
		return slowCauses()[st.slow.handler()]
	}
	reason := st.causes[len(st.causes)-1].reason
	return st.causes[slices.IndexFunc(st.causes, func(c *stallCause) bool { return c.reason == reason })]
}

// begin records that a room is blocked for the given cause, until the returned function is called or the room is gone. The caller
// must not hold Room.mu.
func (s *stalls) begin(r *roomEnv, cause *stallCause) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.of(r)
	st.causes = append(st.causes, cause)
	return func() { s.end(r, st, cause) }
}

// noteSlow records that a call of a handler blocks its room, until the call returns.
func (s *stalls) noteSlow(r *roomEnv, call handlerCall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.of(r).slow = call
}

// of returns a room's stall. It creates that, and starts the goroutine that reports it, if necessary. The caller holds s.mu.
func (s *stalls) of(r *roomEnv) *stall {
	if s.rooms == nil {
		s.rooms = make(map[*roomEnv]*stall)
	}
	st := s.rooms[r]
	if st == nil {
		st = &stall{since: time.Now()}
		s.rooms[r] = st
	}

	if !s.watching {
		s.watching = true
		s.workers.Go(s.watch)
	}
	return st
}

func (s *stalls) end(r *roomEnv, st *stall, cause *stallCause) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(st.causes, cause)
	st.causes = slices.Delete(st.causes, i, i+1)
	if st.isOver() && s.rooms[r] == st {
		s.remove(r, st)
	}
}

// remove forgets a room's stall, and tells the node of its end if the stall was reported. The caller holds s.mu.
func (s *stalls) remove(r *roomEnv, st *stall) {
	delete(s.rooms, r)
	if st.toldOn != nil {
		st.toldOn.tun.ReportStall(r.id, r.epoch, wire.NotWaiting, "")
		st.toldOn.scheduleFlush()
	}
}

// watch periodically reports the rooms that have been blocked for stallAfter to the node and the log. It returns when no room is blocked
// and all log lines are written, or when the backend stops.
func (s *stalls) watch() {
	tick := time.NewTicker(stallCheckInterval)
	defer tick.Stop()
	for more := true; more; {
		select {
		case <-tick.C:
		case <-s.workers.stopped:
			s.reset()
			return
		}
		var lines []stallLine
		lines, more = s.check()
		for _, line := range lines {
			line.write(s.logger)
		}
	}
}

func (s *stalls) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rooms = nil
	s.watching = false
	s.log = stallLog{}
}

// check tells the node of the rooms that have been blocked for stallAfter, and forgets the rooms that are gone. It returns the log lines
// that are due, and whether a blocked room or an unwritten line remains.
func (s *stalls) check() (lines []stallLine, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	stalled := 0
	for r, st := range s.rooms {
		if st.slow != r.running.current() {
			st.slow = 0
		}
		if st.isOver() || r.inPhase(phaseGone) {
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

// report tells the log and the node of a stall's new cause, and repeats the current cause on a new tunnel. The caller holds s.mu.
func (s *stalls) report(r *roomEnv, st *stall) {
	cause := st.cause()
	att := s.attached.Load()
	if cause != st.told {
		s.log.add(cause, r.label())
	}
	if att != nil && (cause != st.told || att != st.toldOn) {
		att.tun.ReportStall(r.id, r.epoch, cause.reason, cause.text)
		att.scheduleFlush()
	}
	st.told = cause
	st.toldOn = att
}

const (
	// stallLogInterval is the least time between two lines of the log for one cause.
	stallLogInterval = 5 * time.Second
	// maxLoggedRooms is the most rooms that one log line about a stall names.
	maxLoggedRooms = 10
)

// stallLog gathers the rooms that are blocked for the same cause into one log line, and limits each cause to one line per stallLogInterval.
// It has no clock and no I/O.
type stallLog struct {
	pending    map[*stallCause]*stallLine // the stalls that no line has had yet
	quietUntil map[*stallCause]time.Time  // the earliest time of the next line
	warned     bool                       // a warning was written, and no later line has said that all rooms are running again
}

// stallLine is one line of the log: a cause, how many rooms it has blocked, and the labels of up to maxLoggedRooms of them. A line with a
// nil cause says that no room is waiting any more.
type stallLine struct {
	cause *stallCause
	count int
	rooms []string
}

func (l *stallLog) add(cause *stallCause, label string) {
	if l.pending == nil {
		l.pending = make(map[*stallCause]*stallLine)
		l.quietUntil = make(map[*stallCause]time.Time)
	}
	line := l.pending[cause]
	if line == nil {
		line = &stallLine{cause: cause}
		l.pending[cause] = line
	}
	line.count++
	if len(line.rooms) < maxLoggedRooms {
		line.rooms = append(line.rooms, label)
	}
}

func (l *stallLog) hasPending() bool { return len(l.pending) > 0 }

// take removes and returns the pending log lines, at most one per cause and stallLogInterval. If no room is blocked any more after a
// warning, it adds a line that says so.
func (l *stallLog) take(now time.Time, stalled int) (lines []stallLine) {
	for cause, line := range l.pending {
		if !now.Before(l.quietUntil[cause]) {
			lines = append(lines, *line)
			delete(l.pending, cause)
			l.quietUntil[cause] = now.Add(stallLogInterval)
			l.warned = true
		}
	}
	if l.warned && stalled == 0 {
		l.warned = false
		lines = append(lines, stallLine{})
	}
	return lines
}

func (l stallLine) write(log *slog.Logger) {
	if l.cause == nil {
		log.Info("no room is waiting any more")
		return
	}
	text := l.cause.text
	if l.cause.reason == wire.WaitSlowHandler {
		text += " has not returned yet"
	}
	log.Warn("rooms are waiting: "+text, "reason", l.cause.reason.String(), "count", l.count, "rooms", l.rooms)
}
