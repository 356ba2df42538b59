package owner

import (
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxTriedBackends limits the open backends that one room tries within triedTTL, including the one on which it has failed first.
	maxTriedBackends = 4
	triedTTL         = time.Minute
	staleTriesAfter  = 10 * time.Second
	maxTriedRooms    = 100_000
)

// triedBackends remembers the backends on which each room has failed. It is safe for concurrent use.
type triedBackends struct {
	mu    sync.Mutex // makes a change of rooms atomic
	rooms env.Expiring[room.Key, triedList]
}

type triedList struct {
	backends []wire.BackendID // sorted, without duplicates, and never changed in place
	grewAt   time.Time
}

func newTriedBackends(e *env.Env) *triedBackends {
	s := new(triedBackends)
	s.rooms.Limit = maxTriedRooms
	s.rooms.ShareBy(e, func(k room.Key) wire.AppID { return k.App })
	return s
}

// add adds backends to the list that a room has tried, and returns the whole list. ok is false if the node has no space for the list. Its
// expiry restarts only when it grows, so a room that keeps failing tries all backends again after triedTTL.
func (s *triedBackends) add(key room.Key, backends ...wire.BackendID) (all []wire.BackendID, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.of(key)
	all = slices.Compact(slices.Sorted(slices.Values(slices.Concat(known, backends))))
	if len(all) == len(known) {
		return all, true
	}
	s.rooms.Take(key)
	return all, s.rooms.Add(key, triedList{all, time.Now()}, triedTTL)
}

func (s *triedBackends) of(key room.Key) []wire.BackendID {
	tried, _ := s.rooms.Get(key)
	return tried.backends
}

// isStale reports whether a room's list has not grown for staleTriesAfter, so that the backends in it may have recovered.
func (s *triedBackends) isStale(key room.Key) bool {
	tried, ok := s.rooms.Get(key)
	return ok && time.Since(tried.grewAt) >= staleTriesAfter
}

func (s *triedBackends) forget(key room.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rooms.Take(key)
}

func (s *triedBackends) sweep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rooms.Sweep()
}
