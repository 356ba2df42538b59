package room

import "time"

const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// backoff spaces a room's tries to open a path that the owner node has rejected. The room's lock guards it.
type backoff struct {
	delay   time.Duration // length of the latest backoff; 0 before the first rejection
	until   time.Time     // its end
	applies bool          // the latest call of Allows has returned false
}

// Extend starts a backoff. It is twice as long as the previous one, unless that has been over for maxBackoff.
func (b *backoff) Extend(now time.Time) {
	if now.Sub(b.until) > maxBackoff {
		b.delay = minBackoff
	} else {
		b.delay = min(2*b.delay, maxBackoff)
	}
	b.until = now.Add(b.delay)
}

// Allows decides whether the room may open a path. Only the row that was rejected has to wait.
func (b *backoff) Allows(sameRow bool, now time.Time) bool {
	b.applies = sameRow && now.Before(b.until)
	return !b.applies
}

// RetryAt returns when to call Allows again, or the zero time if its latest call has returned true.
func (b *backoff) RetryAt() time.Time {
	if !b.applies {
		return time.Time{}
	}
	return b.until
}
