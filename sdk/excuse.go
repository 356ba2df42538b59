package sdk

import "sync/atomic"

// excuse tells a handler's own failure from one that follows an interruption: a Fetch that a fault or the backend's stop has ended. The
// work of an excused handler does not count as failed, and runs again after the reload. Each excuse needs a new interruption, so no work
// repeats for ever. sdk/js/backend/room/failures.js has the same rule.
type excuse struct {
	interrupted atomic.Bool // since the last handler began; any goroutine may set it
	granted     bool        // the last handler has failed, and is excused; the room's worker owns it
}

// reset must precede each handler.
func (e *excuse) reset() {
	e.interrupted.Store(false)
	e.granted = false
}

// consider decides on the handler that has just failed.
func (e *excuse) consider() { e.granted = e.interrupted.Load() }
