package room

import (
	"sync"

	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// SpareRooms keeps one user or address from taking the last tenth of an app's limit of rooms, by the rule of [ratelimit.Places].
//
// The table does not know who has added a room. So a node counts the spare rooms that its own clients ask for, and forgets
// them when it finds the app below that tenth. SpareRooms is safe for concurrent use.
type SpareRooms struct {
	table *placement.Table

	mu    sync.Mutex
	taken map[wire.AppID]*ratelimit.Tally
}

// Allow reports whether consumer may add a room, whose ID is 0 if it has none yet. The leader enforces the limit itself.
func (s *SpareRooms) Allow(key Key, consumer ratelimit.Consumer) bool {
	left, limit, counted := s.table.RoomsLeft(key.App, key.ID)
	if counted || left <= 0 {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	spare := ratelimit.SpareOf(limit)
	if left >= spare {
		delete(s.taken, key.App)
	}
	if left > spare {
		return true
	}
	if s.taken[key.App] == nil {
		s.taken[key.App] = new(ratelimit.Tally)
	}
	return s.taken[key.App].TakeSpare(consumer.Within(ratelimit.Room), left)
}
