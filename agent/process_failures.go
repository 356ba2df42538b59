package agent

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// A room that fails maxFailures times within failureWindow is banned for another failureWindow.
	maxFailures   = 3
	failureWindow = time.Minute
)

// failureHistory remembers each room's recent crashes and failed starts, also after the room's release, and bans a room that fails too
// often. It is safe for concurrent use.
type failureHistory struct {
	mu     sync.Mutex // guards byRoom
	byRoom map[wire.RoomID]roomFailures
}

type roomFailures struct {
	name  string      // for the log, once the room has left
	times []time.Time // of recent failures, oldest first; never empty
}

// addFailure adds the current time to a room's crashes and failed starts, and stores the room's name. It also drops that room's failures
// from before failureWindow, and all rooms that have no later ones.
func (h *failureHistory) addFailure(room wire.RoomID, name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byRoom == nil {
		h.byRoom = map[wire.RoomID]roomFailures{}
	}

	maps.DeleteFunc(h.byRoom, func(_ wire.RoomID, f roomFailures) bool { return isOldFailure(f.times[len(f.times)-1]) })
	recent := slices.DeleteFunc(h.byRoom[room].times, isOldFailure)
	h.byRoom[room] = roomFailures{name: name, times: append(recent, time.Now())}
}

func isOldFailure(at time.Time) bool { return time.Since(at) >= failureWindow }

// nameOf returns the name of a room that has failed lately, or "" for any other room.
func (h *failureHistory) nameOf(room wire.RoomID) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byRoom[room].name
}

// forgive deletes the recorded failures of a room that was not at fault, which also lifts its ban.
func (h *failureHistory) forgive(room wire.RoomID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.byRoom, room)
}

func (h *failureHistory) isBanned(room wire.RoomID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	times := h.byRoom[room].times
	return len(times) >= maxFailures && !isOldFailure(times[len(times)-1])
}
