package sdktest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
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

// Posts returns the posts that the app's rooms have sent so far, oldest first. Call [App.AwaitPosts] first, to include all that were made.
func (a *App) Posts() []sdk.OutgoingPost {
	a.posts.mu.Lock()
	defer a.posts.mu.Unlock()
	return slices.Clone(a.posts.list)
}

// postLog lists each post of a test's rooms once. It is safe for concurrent use, and its zero value is empty.
type postLog struct {
	mu           sync.Mutex
	list         []sdk.OutgoingPost
	lastCounters map[wire.RoomID]uint64 // of each sender's newest post in list
}

func (l *postLog) add(sender wire.RoomID, p store.Post) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.Number.Counter <= l.lastCounters[sender] {
		return
	}
	if l.lastCounters == nil {
		l.lastCounters = map[wire.RoomID]uint64{}
	}
	l.lastCounters[sender] = p.Number.Counter
	l.list = append(l.list, sdk.OutgoingPost{Target: p.Target, Data: slices.Clone(p.Data), Region: p.Region})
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
