package owner

import (
	"context"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file passes a room on whose handlers keep failing by themselves. After each failure the backend releases the room, and the
// cluster usually places it there again.

// maxStreak is the number of failures after which a room tries another backend.
const maxStreak = 3

// streakGaps has the handlers that run without any client's doing, so that their failure repeats in the reloaded room. A streak ends
// if no failure follows within the handler's gap.
var streakGaps = map[wire.Handler]time.Duration{
	wire.HandlerEvery:    10 * time.Second,
	wire.HandlerDo:       10 * time.Second,
	wire.HandlerAlarm:    10 * time.Second,
	wire.HandlerSave:     20 * time.Second, // an SDK may try it five times before it reports a failure
	wire.HandlerRejoined: time.Minute,      // it runs once for each load, and may first wait for clients
}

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
func (s *streaks) update(key room.Key, handler wire.Handler, change func(*streak)) streak {
	s.mu.Lock()
	defer s.mu.Unlock()
	current, _ := s.rooms.Get(key)
	change(&current)
	s.rooms.Take(key)
	s.rooms.Add(key, current, streakGaps[handler])
	return current
}

// countFailure handles a backend's announcement that it gives up a room because a handler has failed.
func (t *Tunnel) countFailure(id wire.RoomID, epoch wire.Epoch, handler wire.Handler) {
	if streakGaps[handler] == 0 {
		return
	}
	key, handovers := t.key(id), t.owner.handovers
	current := handovers.streaks.update(key, handler, func(s *streak) { s.failures++ })
	if current.passedTo != 0 { // the room has failed there too, which only that backend's node may know
		handovers.addTried(key, current.passedTo)
	}
	if current.failures < maxStreak {
		return
	}
	t.updateUnmovedRoom(id, epoch, func(h *HostedRoom) {
		_, getsWake := t.env.Table.Reminder(key.App, id)
		if len(h.sessions) > 0 || getsWake { // nothing would load any other room on its next backend
			h.passOnFailing(handler)
		}
	})
}

// passOnFailing turns the release that follows a failure into a move. The backend first commits what it can.
func (h *HostedRoom) passOnFailing(handler wire.Handler) {
	t, key := h.tunnel, h.room.Key
	h.startPass("a room's handler "+handler.String()+" keeps failing", false, func(ctx context.Context, m *move, handover Handover) error {
		t.failures.await(ctx, key.ID)
		to, err := h.pass(ctx, m, handover, h.awaitOrSeize)
		if err != nil {
			t.releaser.reserveVersion(ctx, key.ID, h.epoch) // the release takes place after all
			return err
		}
		h.owner.handovers.streaks.update(key, handler, func(s *streak) { s.passedTo = to })
		return nil
	})
}
