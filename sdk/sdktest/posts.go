package sdktest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// AwaitPosts waits until each post so far has been handled or given up, and so have the posts that this causes. It commits the rooms
// that have posts at once. A post that is not delivered within Config.Timeout ends the test, because its sender would go on trying. Without
// a store, AwaitPosts returns at once.
func (a *App) AwaitPosts() {
	a.t.Helper()
	b := a.backend()
	if b.store == nil {
		return
	}

	ctx, cancel := context.WithCancel(a.t.Context())
	defer cancel()
	a.journal.await("the posts to be delivered", func() error {
		for ctx.Err() == nil {
			delivered, err := a.arePostsDelivered(ctx, b)
			if delivered || err != nil {
				return err
			}
			time.Sleep(pollInterval)
		}
		return ctx.Err()
	})
}

// arePostsDelivered hurries the commits of the rooms that have posts, and reports whether no loaded or stored room has unsent ones. It
// reads one room after another, so a post could pass to a room that it has already read. That takes a commit, so the result is false if
// any room was written meanwhile.
func (a *App) arePostsDelivered(ctx context.Context, b *backend) (bool, error) {
	_, before := a.written.get()
	if b.hurry() > 0 {
		return false, nil
	}

	rooms, _ := a.written.get()
	for _, id := range rooms {
		room, err := store.ReadRoom(ctx, b.store, id)
		if errors.Is(err, store.ErrNoRoom) { // the write has failed
			continue
		}
		if err != nil || room.UnsentPosts > 0 {
			return false, err
		}
	}

	_, after := a.written.get()
	return after == before, nil
}

// writtenRooms holds the IDs of the rooms that a test's backends have written to the store, and counts those writes. It is safe for
// concurrent use, and its zero value is empty.
type writtenRooms struct {
	mu     sync.Mutex
	ids    map[string]bool
	writes int
}

func (w *writtenRooms) add(folder string) {
	id, isRoom := strings.CutPrefix(folder, "room-")
	if !isRoom {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ids == nil {
		w.ids = map[string]bool{}
	}
	w.ids[id] = true
	w.writes++
}

func (w *writtenRooms) get() (ids []string, writes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.ids)), w.writes
}
