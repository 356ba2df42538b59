package agent

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxFailures within failureWindow ban a room for as long again.
	maxFailures   = 3
	failureWindow = time.Minute
)

// failureHistory remembers crashes and failed starts beyond their rooms' release. It is safe for concurrent use.
type failureHistory struct {
	mu     sync.Mutex                  // guards byRoom
	byRoom map[wire.RoomID][]time.Time // the times of recent failures, oldest first; no list is empty
}

// addFailure records a crash or a failed start.
func (h *failureHistory) addFailure(room wire.RoomID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byRoom == nil {
		h.byRoom = map[wire.RoomID][]time.Time{}
	}
	maps.DeleteFunc(h.byRoom, func(_ wire.RoomID, times []time.Time) bool { return isOldFailure(times[len(times)-1]) })
	h.byRoom[room] = append(slices.DeleteFunc(h.byRoom[room], isOldFailure), time.Now())
}

func isOldFailure(at time.Time) bool { return time.Since(at) >= failureWindow }

// forgive forgets the failures of a room that was not at fault.
func (h *failureHistory) forgive(room wire.RoomID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.byRoom, room)
}

func (h *failureHistory) isBanned(room wire.RoomID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	times := h.byRoom[room]
	return len(times) >= maxFailures && !isOldFailure(times[len(times)-1])
}
