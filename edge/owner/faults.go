package owner

import (
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	maxFaults = 100_000
	// loadFaultTTL is when the Fault of a failed load expires if nobody asks for the room again. A successful load ends it at once.
	loadFaultTTL = 24 * time.Hour
	// commitFaultTTL is when the Fault of a rejected commit expires, since the backend reports no success. It exceeds a backend's longest
	// pause between two tries to commit.
	commitFaultTTL = 10 * time.Second
)

// A Fault says that a room's last attempt to load or to commit has failed on a backend of this node.
type Fault struct {
	IsLoaded bool // the room runs, but its store rejects its commits
	Epoch    wire.Epoch
	At       time.Time
	Function string // the application's function that has made the load fail, if the backend has named it
	// IsNotFound means that the load's error became wire.CodeRoomNotFound, which is how a Go backend says that a room does not exist.
	IsNotFound bool
}

// Faults holds the latest failed load or rejected commit of each room on this node's backends, for operators. Unlike a handler's failure,
// the end of a fault changes nothing in the table, so only this node learns of it. It is safe for concurrent use.
type Faults struct {
	mu    sync.Mutex // makes a change of rooms atomic
	rooms env.Expiring[room.Key, Fault]
}

func (f *Faults) init(e *env.Env) {
	f.rooms.Limit = maxFaults
	f.rooms.ShareBy(e, func(k room.Key) wire.AppID { return k.App })
}

// Of returns the record of a room's failed load or rejected commit, and reports whether the room has one that has not expired.
func (f *Faults) Of(key room.Key) (Fault, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rooms.Get(key)
}

// refused records a Fault for a room whose load has failed. If the game has refused the room on purpose instead, it clears any Fault.
func (f *Faults) refused(key room.Key, epoch wire.Epoch, code wire.Code, load loadState) {
	if !load.failed && code != wire.CodeInternal {
		f.end(key, epoch)
		return
	}
	f.set(key, Fault{Epoch: epoch, At: time.Now(), Function: load.function, IsNotFound: code == wire.CodeRoomNotFound}, loadFaultTTL)
}

func (f *Faults) commitsRejected(key room.Key, epoch wire.Epoch) {
	f.set(key, Fault{IsLoaded: true, Epoch: epoch, At: time.Now()}, commitFaultTTL)
}

func (f *Faults) set(key room.Key, fault Fault, ttl time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rooms.Take(key)
	f.rooms.Add(key, fault, ttl)
}

// end deletes the record of a room's failed load or rejected commit, unless that record is of a later epoch than the given one.
func (f *Faults) end(key room.Key, epoch wire.Epoch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if fault, ok := f.rooms.Get(key); ok && fault.Epoch <= epoch {
		f.rooms.Take(key)
	}
}

func (f *Faults) sweep() { f.rooms.Sweep() }
