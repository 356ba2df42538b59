package owner

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file passes a room on whose handlers keep failing by themselves. After each failure the backend releases the room, and the
// cluster usually places it there again.

const (
	// maxStreak is the number of failures after which a room tries another backend.
	maxStreak = 3
	// streakGap is the time without a failure that ends a streak. A save that keeps failing is reported about every 6 seconds.
	streakGap = 10 * time.Second
)

// unpromptedHandlers run without any client's doing, so their failure repeats in the reloaded room.
var unpromptedHandlers = []wire.Handler{wire.HandlerEvery, wire.HandlerRejoined, wire.HandlerDo, wire.HandlerSave, wire.HandlerAlarm}

// streak is a series of failures of one room on this node's backends.
type streak struct {
	failures int
	passedTo wire.BackendID // the last backend to which this node has passed the room, or 0
}

// streaks is safe for concurrent use.
type streaks struct {
	mu    sync.Mutex
	rooms env.Expiring[room.Key, streak]
}

// update changes and renews a room's streak, and returns it.
func (s *streaks) update(key room.Key, change func(*streak)) streak {
	s.mu.Lock()
	defer s.mu.Unlock()
	current, _ := s.rooms.Get(key)
	change(&current)
	s.rooms.Take(key)
	s.rooms.Add(key, current, streakGap) // if the map is full, the room stays
	return current
}

// countFailure handles a backend's announcement that it gives up a room because a handler has failed.
func (t *Tunnel) countFailure(id wire.RoomID, epoch wire.Epoch, handler wire.Handler) {
	if !slices.Contains(unpromptedHandlers, handler) {
		return
	}
	key, handovers := t.key(id), t.owner.handovers
	current := handovers.streaks.update(key, func(s *streak) { s.failures++ })
	if current.passedTo != 0 { // the room has failed there too, which only that backend's node may know
		handovers.addTried(key, current.passedTo)
	}
	if current.failures < maxStreak {
		return
	}
	t.updateUnmovedHost(id, epoch, func(h *Host) {
		_, getsWake := t.env.Table.Reminder(key.App, id)
		if len(h.members) > 0 || getsWake { // nothing would load any other room on its next backend
			h.passOnFailing(handler)
		}
	})
}

// passOnFailing turns the release that follows a failure into a move. The backend first commits what it can.
func (h *Host) passOnFailing(handler wire.Handler) {
	t, key := h.tunnel, h.room.Key
	h.startPass("a room's handler "+handler.String()+" keeps failing", false, func(ctx context.Context, m *move, handover Handover) error {
		t.failures.await(ctx, key.ID)
		to, err := h.pass(ctx, m, handover, h.awaitOrSeize)
		if err != nil {
			t.reserveVersion(ctx, key.ID, h.epoch) // the release takes place after all
			return err
		}
		h.owner.handovers.streaks.update(key, func(s *streak) { s.passedTo = to })
		return nil
	})
}
