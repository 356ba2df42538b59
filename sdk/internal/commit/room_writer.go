package commit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	storeTimeout = 10 * time.Second
	// A load is abandoned if minOpenAttempts tries in a row fail while the store's checks pass, because the fault then affects only this room.
	// While those checks fail too, the load keeps trying, up to maxOpenAttempts, which outlasts a database failover.
	minOpenAttempts, maxOpenAttempts = 3, 60
)

var errStoredMeanwhile = fmt.Errorf("another backend has stored the room while this one loaded it: %w", store.ErrFenced)

// roomWriter makes a room's calls to the store, which open, commit and delete it. The commit in flight owns it, and otherwise the room's
// worker.
type roomWriter struct {
	bucket  *StoreMonitor
	cleaner cleaner
	id      wire.RoomID
	epoch   wire.Epoch
	writer  *store.Writer  // nil until the first commit of a room that the store does not have
	left    *store.Remains // the contents of the last tombstone that writer has tried to write, or nil
	fenced  error          // set once no write can succeed any more

	triedFolder bool // createFolder has run, so the folder may not be as empty as open has found it
}

// open confirms the store's ID and generation, returns the room's stored state, and fences its earlier backends. For a room that the store
// lacks, it writes nothing and returns an empty state: any client can make up a room, so it gets a folder only at the first commit.
func (w *roomWriter) open(ctx context.Context) (state store.State, err error) {
	bucket := &openingBucket{cleaner: &w.cleaner, confirm: func() error { return w.bucket.confirmLoad(ctx, w.id) }}
	exists, err := store.Exists(ctx, bucket, w.id)
	if exists {
		bucket.confirm = nil
		bucket.repeatsListing = true
		w.writer, state, err = store.Open(ctx, store.Checked{Bucket: bucket}, w.id, w.epoch)
	}
	if exists && err == nil {
		w.bucket.identity.remember(w.id, w.epoch)
	}
	return state, err
}

// openWithRetries calls open for a room whose clients wait. It retries a failure of the bucket every second, up to maxOpenAttempts
// tries. The store may be failing for all backends, and a refusal would disconnect the clients. If another backend works, the
// node moves the room once this backend has failed.
func (w *roomWriter) openWithRetries(ctx context.Context) (store.State, error) {
	failuresWhileHealthy := 0
	for attempt := 1; ; attempt++ {
		state, err := w.open(ctx)
		_, rejected := errors.AsType[bucketError](err)
		if !rejected {
			return state, err
		}

		if w.bucket.Health() == Healthy {
			failuresWhileHealthy++
		} else {
			failuresWhileHealthy = 0
		}
		if failuresWhileHealthy == minOpenAttempts || attempt == maxOpenAttempts {
			return state, err
		}
		slept := chans.Sleep(ctx, SaveInterval)
		if !slept {
			return state, err
		}
	}
}

// opened reports whether the room has a folder in the store.
func (w *roomWriter) opened() bool { return w.writer != nil }

func (w *roomWriter) commit(state store.State) error {
	return w.write(func(ctx context.Context) error { return w.writer.Commit(ctx, state) })
}

// delete writes the room's tombstone, and then waits until the room's other files are gone, because they contain the room's data. It fails
// if the write or one of those deletions fails.
func (w *roomWriter) delete(remains store.Remains) error {
	if err := w.write(func(ctx context.Context) error { return w.replaceTombstone(ctx, remains) }); err != nil {
		return err
	}
	return w.cleaner.await(0)
}

// replaceTombstone writes the tombstone of a deleted room, with the keys and posts in remains. If this writer has already begun a tombstone
// with other posts, it first opens the room again, because a deletion ends the writer's seal, the file that fences earlier backends.
func (w *roomWriter) replaceTombstone(ctx context.Context, remains store.Remains) error {
	if w.left != nil && !w.left.Outbox.Equal(remains.Outbox) {
		if err := w.cleaner.await(0); err != nil {
			return err
		}
		writer, _, err := store.Open(ctx, store.Checked{Bucket: &w.cleaner}, w.id, w.epoch)
		if err != nil {
			return err
		}
		w.writer = writer
	}
	w.left = &remains
	return w.writer.DeleteLeaving(ctx, remains)
}

// write calls f and returns its error, after creating the room's folder and writer if necessary. It remembers store.ErrFenced, and from
// then on returns that error without calling f.
func (w *roomWriter) write(f func(context.Context) error) error {
	ctx := context.Background() // the bucket limits each call
	err := w.fenced
	if err == nil && w.writer == nil {
		err = w.createFolder(ctx)
	}
	if err == nil {
		err = f(ctx)
	}
	if errors.Is(err, store.ErrFenced) {
		w.fenced = err
	}
	return err
}

func (w *roomWriter) createFolder(ctx context.Context) error {
	bucket := &openingBucket{cleaner: &w.cleaner, repeatsListing: !w.triedFolder}
	bucket.confirm = func() error { return w.bucket.confirmNewRoom(ctx, w.id) }
	w.triedFolder = true

	writer, found, err := store.Open(ctx, store.Checked{Bucket: bucket}, w.id, w.epoch)
	bucket.confirm = nil
	if err != nil {
		return err
	} else if found.Content != nil || found.Outbox.LastCounter > 0 || !found.Senders.Equal(store.Senders{}) {
		return errStoredMeanwhile
	}

	w.bucket.identity.remember(w.id, w.epoch)
	w.writer = writer
	return nil
}
