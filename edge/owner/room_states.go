package owner

import (
	"sync"

	"github.com/trunkline-edge/trunkline/wire"
)

// sweptStates is the number of entries still in use after which one sweep of a roomStates stops.
const sweptStates = 1000

// roomStates maps the rooms of one tunnel to a state of type S, which belongs to the room's latest epoch. Callers add only a room whose row
// names the backend, so the table bounds their number. It is safe for concurrent use, and the zero value is empty.
type roomStates[S any] struct {
	mu    sync.Mutex
	rooms map[wire.RoomID]*roomState[S] // guarded by mu, as are the values; nil until the first update
}

type roomState[S any] struct {
	epoch wire.Epoch // constant
	value S
}

// update calls change with a room's state for an epoch, under the lock. It first creates the state, or replaces one of an older epoch.
// If the state belongs to a newer epoch, it does nothing.
func (s *roomStates[S]) update(id wire.RoomID, epoch wire.Epoch, change func(*S)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rooms == nil {
		s.rooms = make(map[wire.RoomID]*roomState[S])
	}
	if state := s.rooms[id]; state == nil || state.epoch < epoch {
		s.rooms[id] = &roomState[S]{epoch: epoch}
	}
	if state := s.rooms[id]; state.epoch == epoch {
		change(&state.value)
	}
}

// ifKnown calls change with a room's state under the lock. It does nothing unless the room has a state for exactly that epoch.
func (s *roomStates[S]) ifKnown(id wire.RoomID, epoch wire.Epoch, change func(*S)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state := s.rooms[id]; state != nil && state.epoch == epoch {
		change(&state.value)
	}
}

func (s *roomStates[S]) forget(id wire.RoomID, epoch wire.Epoch) {
	s.ifKnown(id, epoch, func(*S) { delete(s.rooms, id) })
}

// contains reports whether matches, which runs under the lock, is true for any room's state.
func (s *roomStates[S]) contains(matches func(*S) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, state := range s.rooms {
		if matches(&state.value) {
			return true
		}
	}
	return false
}

// sweep deletes the states of rooms that have left the backend without a release. It visits the states in random order, and stops once it
// has kept sweptStates of them.
func (s *roomStates[S]) sweep(isAssigned func(wire.RoomID, wire.Epoch) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	kept := 0
	for id, state := range s.rooms {
		if !isAssigned(id, state.epoch) {
			delete(s.rooms, id)
			continue
		}
		kept++
		if kept == sweptStates {
			return
		}
	}
}
