package room

import (
	"maps"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// Stall is a backend's report that one of its rooms makes no progress.
type Stall struct {
	Epoch  wire.Epoch
	Reason wire.WaitReason
	Detail string    // the backend's own explanation, which only the owner node has
	At     time.Time // when this node last got the report
}

// Stalls has the stalls of one backend's rooms: on the owner node for a tunnel, and on other nodes for a flow. It is safe for
// concurrent use, also under a room's lock.
type Stalls struct {
	mu    sync.Mutex
	rooms map[wire.RoomID]Stall // has no entry whose reason is wire.NotWaiting
}

// Set records a room's stall, or its end if the reason is wire.NotWaiting, and ignores a report of an older epoch. It reports whether the
// reason or the epoch has changed, so that the room needs an Update.
func (s *Stalls) Set(id wire.RoomID, stall Stall) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	old := s.rooms[id]
	switch {
	case stall.Epoch < old.Epoch:
		return false
	case stall.Reason == wire.NotWaiting:
		delete(s.rooms, id)
	case s.rooms == nil:
		s.rooms = map[wire.RoomID]Stall{id: stall}
	default:
		s.rooms[id] = stall
	}
	return stall.Reason != old.Reason || stall.Epoch != old.Epoch
}

// Get returns a room's stall, or the zero value if the room is not stalled in that epoch.
func (s *Stalls) Get(id wire.RoomID, epoch wire.Epoch) Stall {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stall := s.rooms[id]; stall.Epoch == epoch {
		return stall
	}
	return Stall{}
}

// All returns a copy of the stalls.
func (s *Stalls) All() map[wire.RoomID]Stall {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.rooms)
}

// Expire removes the stalls for which isOver returns true, and returns their rooms. isOver must not lock a room.
func (s *Stalls) Expire(isOver func(wire.RoomID, Stall) bool) (expired []wire.RoomID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, stall := range s.rooms {
		if isOver(id, stall) {
			delete(s.rooms, id)
			expired = append(expired, id)
		}
	}
	return expired
}
