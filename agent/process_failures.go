package agent

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxFailures within failureWindow ban a room for as long again. As many rooms in a row that fail to start mean a broken command.
	maxFailures   = 3
	failureWindow = time.Minute
)

// failureHistory remembers crashes and failed starts beyond their rooms' release. It is safe for concurrent use.
type failureHistory struct {
	mu          sync.Mutex                  // guards all fields
	byRoom      map[wire.RoomID][]time.Time // the times of recent failures, oldest first; no list is empty
	unstarted   []wire.RoomID               // the last rooms that have failed to start since any has started
	unstartedAt time.Time                   // when a start last failed, or zero
}

// addFailure records a crash or a failed start.
func (h *failureHistory) addFailure(room wire.RoomID, hasListened bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byRoom == nil {
		h.byRoom = map[wire.RoomID][]time.Time{}
	}
	maps.DeleteFunc(h.byRoom, func(_ wire.RoomID, times []time.Time) bool { return isOldFailure(times[len(times)-1]) })
	h.byRoom[room] = append(slices.DeleteFunc(h.byRoom[room], isOldFailure), time.Now())
	if hasListened {
		return
	}
	h.unstartedAt = time.Now()
	if len(h.unstarted) < maxFailures && !slices.Contains(h.unstarted, room) {
		h.unstarted = append(h.unstarted, room)
	}
}

func isOldFailure(at time.Time) bool { return time.Since(at) >= failureWindow }

// addStart records that a process listens.
func (h *failureHistory) addStart() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unstarted = nil
}

func (h *failureHistory) isBanned(room wire.RoomID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	times := h.byRoom[room]
	return len(times) >= maxFailures && !isOldFailure(times[len(times)-1])
}

// isCommandBroken expires, because an agent that gets no rooms could never show that it works again.
func (h *failureHistory) isCommandBroken() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.unstarted) >= maxFailures && !isOldFailure(h.unstartedAt)
}
