package commit

import "time"

// These delays and size limits decide when a room commits and when it pauses. sdk/js/backend/commit/schedule.js has the same rules and
// times.
const (
	// SaveInterval is the delay of a commit that nothing waits for, and the pause after a failed commit.
	SaveInterval      = time.Second
	defaultPauseAfter = 5 * time.Second
	// defaultLoopPauseAfter replaces defaultPauseAfter in a room with a game loop. It outlasts a database failover.
	defaultLoopPauseAfter = time.Minute
	// maxUnsaved is the size of a client's uncommitted messages at which a commit starts despite BackendConfig.SaveEvery. Each message
	// counts as its size plus messageCost. The smallest send buffers of the clients have space for four times as much.
	maxUnsaved  = 16 << 10
	messageCost = 64
	// maxLead is how many bytes of one client's messages a room may handle ahead of its commits before it pauses. It is half of the smallest
	// default send buffer, which must also hold the client's next message. maxLeadOverUDP is for the much smaller buffers of UDP clients.
	maxLead, maxLeadOverUDP = 512 << 10, 32 << 10
	// A backend that lacks processor time commits messages less often, so that its rooms keep their tick rate. The time between two
	// commits is latenessFactor times the amount by which the ticks' average lateness exceeds normalLateness, up to MaxSpacing.
	normalLateness = 1500 * time.Microsecond
	latenessFactor = 100
	MaxSpacing     = 500 * time.Millisecond
)

// commitSchedule decides when a stored room starts its next commit, and when it pauses. It has no clock and no I/O.
type commitSchedule struct {
	saveEvery, pauseAfter time.Duration // constant; saveEvery is 0 if it is not set
	loopPauseAfter        time.Duration // constant; pauseAfter for a room with a game loop

	// These fields describe the changes since the last commit started: how urgent they are, when they began, and each client's bytes.
	urgent    bool              // the next commit starts as soon as none is in flight
	awaited   bool              // a client waits for its acknowledgement, which overrides saveEvery
	changedAt time.Time         // when the method due was first called for these changes, or zero
	unsaved   map[ClientKey]int // bytes of reliable messages

	committing map[ClientKey]int // like unsaved, for the commits that have started since the last success

	lateness    time.Duration // the moving average of how late the room's ticks start
	startedAt   time.Time     // the start of the last commit, or zero
	retryAt     time.Time     // zero unless the last commit has failed
	behindSince time.Time     // the start of the first commit since the last success, or zero
}

// due returns the time of the next commit for a room that has uncommitted changes. The first rule that applies decides:
//   - After a failure, it is the time of the retry.
//   - An urgent commit is due now.
//   - If saveEvery is set and no client waits, it is saveEvery after the last commit's start.
//   - With unsaved reliable messages, the commit is due at once, or up to MaxSpacing after the last start if ticks are late.
//   - Otherwise, it is SaveInterval after the first call of due for these changes.
func (s *commitSchedule) due(now time.Time) time.Time {
	if s.changedAt.IsZero() {
		s.changedAt = now
	}
	switch {
	case !s.retryAt.IsZero():
		return s.retryAt
	case s.urgent:
		return now
	case s.saveEvery > 0 && !s.awaited:
		return s.startedAt.Add(s.saveEvery)
	case len(s.unsaved) > 0:
		return s.startedAt.Add(min(latenessFactor*(s.lateness-normalLateness), MaxSpacing))
	}
	return s.changedAt.Add(SaveInterval)
}

// received adds a reliable message to its client's unsaved bytes. The message's acknowledgement waits for a commit, which becomes urgent
// once those bytes reach maxUnsaved.
func (s *commitSchedule) received(client ClientKey, size int) {
	if s.unsaved == nil {
		s.unsaved = make(map[ClientKey]int)
	}
	s.unsaved[client] += size + messageCost
	s.urgent = s.urgent || s.unsaved[client] >= maxUnsaved
}

// expectAck is called when a client waits for the acknowledgement of its messages. If any of them are unsaved, it makes the next commit
// ignore saveEvery.
func (s *commitSchedule) expectAck(client ClientKey) { s.awaited = s.awaited || s.unsaved[client] > 0 }

// ticked adds a tick's delay, capped at a tenth of MaxSpacing, to the moving average of lateness. A high average spaces commits apart.
func (s *commitSchedule) ticked(late time.Duration) {
	s.lateness += (min(late, MaxSpacing/10) - s.lateness) / 16
}

// left makes the next commit urgent if a client whose session has ended has unsaved messages, because nobody would resend them after a
// crash.
func (s *commitSchedule) left(client ClientKey) { s.urgent = s.urgent || s.unsaved[client] > 0 }

// lead returns how many uncommitted bytes a client would have after one more message of the given size. It returns 0 if the client has no
// uncommitted message so far.
func (s *commitSchedule) lead(client ClientKey, size int) int {
	earlier := s.committing[client] + s.unsaved[client]
	if earlier == 0 {
		return 0
	}
	return earlier + size + messageCost
}

func (s *commitSchedule) started(now time.Time) {
	if s.committing == nil {
		s.committing = make(map[ClientKey]int)
	}
	for client, size := range s.unsaved {
		s.committing[client] += size
	}

	s.clear()
	s.ticked(0) // without this, the average would stay high after the ticks have stopped
	s.startedAt = now
	if s.behindSince.IsZero() {
		s.behindSince = now
	}
}

// clear resets all that has made a commit due: the flags urgent and awaited, the time of the first change, and the clients' unsaved bytes.
func (s *commitSchedule) clear() {
	s.urgent = false
	s.awaited = false
	s.changedAt = time.Time{}
	clear(s.unsaved)
}

func (s *commitSchedule) failed(now time.Time) { s.retryAt = now.Add(SaveInterval) }

func (s *commitSchedule) succeeded() {
	s.retryAt = time.Time{}
	s.behindSince = time.Time{}
	clear(s.committing)
}

// pauseAt returns when the room pauses unless a commit succeeds before, which is pauseAfter after the start of the first commit since the
// last success. A commit must have started.
func (s *commitSchedule) pauseAt() time.Time { return s.behindSince.Add(s.pauseAfter) }

// loopPauseAt is like pauseAt, for a room with a game loop.
func (s *commitSchedule) loopPauseAt() time.Time { return s.behindSince.Add(s.loopPauseAfter) }

// mustPause reports whether pauseAfter has passed since the start of the first commit that has not succeeded yet.
func (s *commitSchedule) mustPause(now time.Time) bool {
	return !s.behindSince.IsZero() && now.Sub(s.behindSince) >= s.pauseAfter
}
