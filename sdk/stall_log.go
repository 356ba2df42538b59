package sdk

import (
	"log/slog"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// stallLogInterval is the least time between two lines of the log for one cause.
	stallLogInterval = 5 * time.Second
	// maxLoggedRooms is how many rooms one line names.
	maxLoggedRooms = 10
)

// stallLog gathers the stalls of one cause into one line. It has no clock and no I/O.
type stallLog struct {
	pending    map[*stallCause]*stallLine
	quietUntil map[*stallCause]time.Time
	warned     bool // no line has said since then that all rooms go on
}

// stallLine has no cause if it says that all rooms go on.
type stallLine struct {
	cause *stallCause
	count int
	rooms []string
}

func (l *stallLog) add(cause *stallCause, id wire.RoomID) {
	if l.pending == nil {
		l.pending, l.quietUntil = make(map[*stallCause]*stallLine), make(map[*stallCause]time.Time)
	}
	line := l.pending[cause]
	if line == nil {
		line = &stallLine{cause: cause}
		l.pending[cause] = line
	}
	line.count++
	if len(line.rooms) < maxLoggedRooms {
		line.rooms = append(line.rooms, id.String())
	}
}

func (l *stallLog) hasPending() bool { return len(l.pending) > 0 }

// take returns the lines that are due, given the number of rooms that now stand still.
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
	log.Warn("rooms are waiting: "+l.cause.text, "reason", l.cause.reason.String(), "count", l.count, "rooms", l.rooms)
}
