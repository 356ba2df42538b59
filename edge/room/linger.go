package room

import (
	"sync"
	"time"
)

// lingerTime is how long a room keeps its path and its hosted room after a request has begun, so that the next request finds them.
const lingerTime = time.Second

// lingerer is the interface of a room that is kept for a while after a request, even without clients. Its one method ends that time.
type lingerer interface{ endLinger() }

// lingeringRooms tracks the lingering rooms, and ends their lingering after lingerTime. It is safe for concurrent use, also under a
// room's lock.
type lingeringRooms struct {
	since sync.Map // maps each lingerer to the time.Time at which it began
}

func (l *lingeringRooms) add(room lingerer, now time.Time) { l.since.Store(room, now) }

// sweep ends the lingering of the rooms that have lingered for lingerTime, so that those without clients can be removed. The caller must
// not hold a room's lock.
func (l *lingeringRooms) sweep(now time.Time) {
	for room, since := range l.since.Range {
		if now.Sub(since.(time.Time)) >= lingerTime {
			l.since.Delete(room)
			room.(lingerer).endLinger()
		}
	}
}
