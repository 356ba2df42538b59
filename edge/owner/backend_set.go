package owner

import (
	"maps"
	"slices"
	"sync"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// backendSet has the backends that have attached to this node and are not gone. It is safe for concurrent use.
type backendSet struct {
	env        *env.Env                          // constant
	newBackend func(*placement.Backend) *backend // constant; called with mu held

	mu   sync.Mutex
	byID map[wire.BackendID]*backend // guarded by mu; a backend enters only while the table lists it as live
}

// Tunnel returns the backend's current tunnel to this node, or nil.
func (s *backendSet) Tunnel(id wire.BackendID) *Tunnel {
	if b := s.find(id); b != nil {
		return b.tunnel.Load()
	}
	return nil
}

// Tunnels returns the current tunnel of each backend that has one to this node.
func (s *backendSet) Tunnels() (tunnels []*Tunnel) {
	for _, b := range s.all() {
		if t := b.tunnel.Load(); t != nil {
			tunnels = append(tunnels, t)
		}
	}
	return tunnels
}

// Rooms returns the rooms that this node hosts for a backend as its owner node, or nil for a backend that it does not have.
func (s *backendSet) Rooms(id wire.BackendID) (rooms []*room.Room) {
	if b := s.find(id); b != nil {
		for _, h := range b.allRooms() {
			rooms = append(rooms, h.room)
		}
	}
	return rooms
}

// Backends returns the IDs of the backends that have attached to this node and are not gone.
func (s *backendSet) Backends() []wire.BackendID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.byID))
}

func (s *backendSet) all() []*backend {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.byID))
}

func (s *backendSet) find(id wire.BackendID) *backend {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byID[id]
}

// findOrAdd returns or creates the state of a backend. It returns nil if the backend is gone. It reads the table under s.mu
// to avoid recreating a backend that Owner.Reconcile has just removed.
func (s *backendSet) findOrAdd(id wire.BackendID) *backend {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID[id] == nil {
		if entry, ok := s.env.LiveBackend(id); ok {
			s.byID[id] = s.newBackend(&entry)
		}
	}
	return s.byID[id]
}

func (s *backendSet) remove(id wire.BackendID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byID, id)
}

// lookupProcess returns the table's entry for a backend process on any node, and reports whether the entry exists and is not gone.
func lookupProcess(table *placement.Table, p Process) (placement.Backend, bool) {
	entry, ok := table.BackendByName(p.App, p.Name, p.Native, p.Incarnation)
	return entry, ok && !entry.Gone
}
