package room

import (
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
)

const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// pathRetry spaces a room's tries to open a path that the owner node has rejected. The room's lock guards it.
type pathRetry struct {
	pause   backoff.Pause // follows the latest rejection
	applies bool          // the latest call of Allows has returned false
}

// Extend starts a backoff that is twice as long as the previous one, between minBackoff and maxBackoff. It starts over at minBackoff if
// the previous one ended more than maxBackoff ago.
func (b *pathRetry) Extend(now time.Time) {
	if now.Sub(b.pause.End) > maxBackoff {
		b.pause = backoff.Pause{}
	}
	b.pause.StartNext(now, minBackoff, maxBackoff)
}

// Allows reports whether the room may try to open a path, and keeps the answer for RetryAt. It returns false while the backoff runs and the
// room still has the table row for which the last path was rejected.
func (b *pathRetry) Allows(sameRow bool, now time.Time) bool {
	b.applies = sameRow && !b.pause.IsOver(now)
	return !b.applies
}

// RetryAt returns the end of the backoff that keeps the room from opening a path, or the zero time if Allows has last returned true.
func (b *pathRetry) RetryAt() time.Time {
	if !b.applies {
		return time.Time{}
	}
	return b.pause.End
}
