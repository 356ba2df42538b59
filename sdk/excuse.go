package sdk

import "sync/atomic"

// excuse distinguishes a handler's own failure from a failure that follows an interruption, which is a Fetch that a fault or the backend's
// stop has ended. The event of an excused handler does not count as failed, and is handled again after the reload. Each excuse needs a new
// interruption, so no event repeats for ever. sdk/js/backend/room/failures.js has the same rule.
type excuse struct {
	interrupted atomic.Bool // a Fetch was interrupted since the last handler began; any goroutine may set it
	granted     bool        // the last handler has failed, and is excused; the room's worker owns it
}

// reset forgets the previous handler's interruption and excuse. It must precede each handler.
func (e *excuse) reset() {
	e.interrupted.Store(false)
	e.granted = false
}

// consider excuses the handler that has just failed, if a Fetch was interrupted while it ran. The handler's event then does not count as
// failed, and is handled again after the room's reload.
func (e *excuse) consider() { e.granted = e.interrupted.Load() }
