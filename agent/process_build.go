package agent

import (
	"sync"
	"time"
)

const (
	// unluckyPause is how long an agent takes no new rooms after a room that failed to start here has started on another agent. It applies
	// the first time, if the agent's command has worked before.
	unluckyPause = 10 * time.Second
	// brokenPause is how long the agent takes no new rooms, in place of unluckyPause, if its command has never worked, or has again failed
	// for a room that another agent could start.
	brokenPause = time.Minute
	// While the command counts as broken, the start timeout is trialMargin plus twice the time that a start took on another agent.
	trialMargin = 2 * time.Second
)

// buildHealth decides whether the agent's command is broken, and then pauses the intake of new rooms and shortens the start timeout. A
// failed start alone is no proof, because the room may be at fault. The proof is that the same room then starts on another agent. The
// zero value is ready, and is safe for concurrent use.
type buildHealth struct {
	mu          sync.Mutex    // guards all fields
	hasWorked   bool          // a process has been ready
	lastFailed  bool          // the last start has failed
	pause       time.Duration // 0 unless the command is broken
	pausedUntil time.Time     // no new rooms until then; afterwards the agent takes one, to find out whether the command is repaired
	trialTime   time.Duration // the start timeout while the command is broken
}

// beginStart returns how long a process may take to get ready, which is normally the given timeout. While the agent's command counts as
// broken, it shortens the timeout because clients are waiting, and renews the pause in which the agent takes no new rooms.
func (b *buildHealth) beginStart(timeout time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pause == 0 {
		return timeout
	}
	b.pausedUntil = time.Now().Add(b.pause)
	return min(timeout, b.trialTime)
}

// started marks the command as working because a process is ready, and ends any pause in which the agent takes no new rooms. It reports
// whether the command was broken until now.
func (b *buildHealth) started() (wasBroken bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasBroken = b.pause != 0
	b.hasWorked = true
	b.lastFailed = false
	b.pause = 0
	b.pausedUntil = time.Time{}
	return wasBroken
}

func (b *buildHealth) failed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastFailed = true
}

// startedElsewhere marks the command as broken, because a room that failed here has started on another agent in the given time. It returns
// how long the agent now takes no new rooms. If a process has got ready here since the failure, it does nothing and returns 0.
func (b *buildHealth) startedElsewhere(took time.Duration) (pause time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if !b.lastFailed {
		return 0
	}

	isFirst := b.pause == 0
	b.pause = brokenPause
	if isFirst && b.hasWorked {
		b.pause = unluckyPause
	}
	b.pausedUntil = time.Now().Add(b.pause)
	b.trialTime = 2*took + trialMargin
	return b.pause
}

func (b *buildHealth) isPaused() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Now().Before(b.pausedUntil)
}
