package sdk

import (
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
)

// stopTimeout is how long a backend that stops waits for its rooms' last commits before it closes its tunnel.
const stopTimeout = 2 * time.Second

// finalCommit is the request of a stopping backend to one of its stored rooms. An event could not carry it, because the room's worker
// may be waiting for the lease.
type finalCommit struct {
	asked atomic.Bool
	done  chan struct{}
}

// confirm is called by the room's worker whenever the room has nothing left to commit.
func (f *finalCommit) confirm() {
	if f.asked.Load() && !chans.IsClosed(f.done) {
		close(f.done)
	}
}

// commitRooms makes all stored rooms commit for the backend's stop. The result waits for them.
func (b *Backend) commitRooms() (wait func()) {
	var rooms []*Room
	for _, r := range b.allRooms() {
		if r.stored != nil && r.inPhase(phaseActive) {
			rooms = append(rooms, r)
			r.commits.stop.asked.Store(true)
			r.commits.wake()
		}
	}
	timeout := time.After(stopTimeout)
	return func() {
		for _, r := range rooms {
			select {
			case <-r.commits.stop.done:
			case <-r.finished:
			case <-timeout:
				return
			}
		}
	}
}
