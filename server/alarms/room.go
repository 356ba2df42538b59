package alarms

import (
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// The pause between a room's wakes doubles. Successful ones count too, because an alarm may crash each backend that loads its room.
	minPause = 100 * time.Millisecond
	maxPause = 5 * time.Minute
	// stableAfter is how long a room must stay loaded for its pause to start anew.
	stableAfter = time.Minute

	unscheduled = -1
)

// room is a room with a reminder. It is scheduled, waking, parked, or else loaded. Its numeric times are Unix milliseconds.
type room struct {
	id   wire.RoomID
	held bool  // the reminder is due at once
	at   int64 // the time of the last reminder that was not held

	index    int // position in the schedule, or unscheduled
	wakeAt   int64
	isWaking bool
	isParked bool // the room is due, and waits for its app to get a backend

	attempts  int
	wokenAt   time.Time // the end of the last wake
	notBefore int64     // the end of the pause after it
	failure   wire.Code // why that wake has failed, or 0

	// The room is loaded while its row has this epoch and generation.
	epoch wire.Epoch
	gen   wire.Gen
}

func isPlaced(row placement.Row) bool { return row.Backend != 0 && !row.Free }

// plan reports whether the room needs a wake, and sets wakeAt.
func (r *room) plan(row placement.Row, now time.Time) bool {
	if r.epoch != 0 {
		if isPlaced(row) && row.Epoch == r.epoch && row.Gen == r.gen {
			return false
		}
		if r.epoch = 0; now.Sub(r.wokenAt) >= stableAfter {
			r.attempts, r.notBefore = 0, 0
		}
	}
	due := r.at - headStart.Milliseconds()
	if r.held && isPlaced(row) { // the room is probably loaded, so it queues behind those that are overdue
		due = now.UnixMilli()
	} else if r.held {
		due = 0
	}
	r.wakeAt = max(due, r.notBefore)
	return true
}

func (r *room) endWake(now time.Time) {
	r.isWaking, r.wokenAt = false, now
	r.notBefore = now.Add(min(minPause<<min(r.attempts, 20), maxPause)).UnixMilli()
	r.attempts++
}

// schedule is a heap of rooms, ordered by wakeAt.
type schedule []*room

func (s schedule) Len() int           { return len(s) }
func (s schedule) Less(i, j int) bool { return s[i].wakeAt < s[j].wakeAt }

func (s schedule) Swap(i, j int) {
	s[i], s[j] = s[j], s[i]
	s[i].index, s[j].index = i, j
}

func (s *schedule) Push(x any) {
	r := x.(*room)
	r.index, *s = len(*s), append(*s, r)
}

func (s *schedule) Pop() any {
	last := len(*s) - 1
	r := (*s)[last]
	(*s)[last], r.index = nil, unscheduled
	*s = (*s)[:last]
	return r
}
