// Package store commits a room's content to a directory or an S3 bucket that all backends of an app share. The room's epoch is
// the fencing token: after a backend has opened a room, every commit of an earlier backend fails.
//
// Most backends only set sdk.BackendConfig.Store to a [Dir] or an [S3]. The package starts no goroutines.
// docs/adr/0014-fenced-store.md explains the rules and the format, which sdk/js/backend/store.js shares.
package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/trunkline-edge/trunkline/wire"
)

// Bucket holds immutable files in folders. Each call must see the effects of all calls that have returned, on any machine.
type Bucket interface {
	// Create writes a file atomically and durably. It returns fs.ErrExist if the file exists.
	Create(ctx context.Context, folder, name string, data []byte) error
	// Read returns a file, or fs.ErrNotExist.
	Read(ctx context.Context, folder, name string) ([]byte, error)
	// List returns the names of a folder's files in any order. A missing folder is empty.
	List(ctx context.Context, folder string) ([]string, error)
	// Delete removes a file. It returns nil if the file is missing.
	Delete(ctx context.Context, folder, name string) error
}

var (
	// ErrFenced means that the room has a later writer. The caller must give up the room.
	ErrFenced = errors.New("a later backend has opened the room")

	errOverwrites = errors.New("the bucket overwrites existing files; use a server that supports If-None-Match")
	errRaced      = errors.New("another backend keeps writing the room; try again")
)

const (
	maxOpenAttempts = 32
	nameLength      = 16
)

// Writer commits the states of one room in one epoch. It is not safe for concurrent use.
type Writer struct {
	bucket   Bucket
	folder   string
	epoch    wire.Epoch
	next     uint64 // number of the next record
	current  uint64 // number of the newest state, or 0
	previous uint64 // number of the state before current, or 0
	pending  []byte // the record that a failed Create may have written as next
}

// Open fences all earlier writers of a room, and returns the last committed state. State.Content is nil if the room has no
// commit. Open returns [ErrFenced] if the room was opened with a higher epoch.
func Open(ctx context.Context, bucket Bucket, room wire.RoomID, epoch wire.Epoch) (*Writer, State, error) {
	for attempt := 1; ; attempt++ {
		w := &Writer{bucket: bucket, folder: "room-" + room.String(), epoch: epoch}
		state, err := w.open(ctx)
		if err == nil {
			return w, state, nil
		}
		if !errors.Is(err, errRaced) || attempt == maxOpenAttempts {
			return nil, State{}, fmt.Errorf("open stored room %v in epoch %d: %w", room, epoch, err)
		}
	}
}

func (w *Writer) open(ctx context.Context) (State, error) {
	last, err := w.lastNumber(ctx)
	if err != nil {
		return State{}, err
	}
	if last > 0 {
		newest, err := w.read(ctx, last)
		if err != nil {
			return State{}, err
		}
		if newest.epoch > w.epoch {
			return State{}, ErrFenced
		}
		if w.current = last; newest.kind == kindSeal {
			w.current = newest.base
		}
	}
	if err := w.seal(ctx, last+1); err != nil || w.current == 0 {
		return State{}, err
	}
	loaded, err := w.read(ctx, w.current)
	if err == nil && loaded.kind != kindState { // a paused opener has reused the number of the deleted state
		err = errRaced
	}
	w.previous = loaded.base
	return loaded.state, err
}

// seal takes the number that the previous writer needs for its next commit. Such a seal is never deleted.
func (w *Writer) seal(ctx context.Context, number uint64) error {
	seal := record{kind: kindSeal, epoch: w.epoch, base: w.current}.encode()
	if err := w.bucket.Create(ctx, w.folder, recordName(number), seal); errors.Is(err, fs.ErrExist) {
		return errRaced
	} else if err != nil {
		return err
	}
	// While this process was paused, a writer may have used and deleted the number. The seal then fences nothing.
	if last, err := w.lastNumber(ctx); err != nil {
		return err
	} else if last != number {
		return errRaced
	}
	if err := w.bucket.Create(ctx, w.folder, recordName(number), seal); err == nil {
		return errOverwrites
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	w.next = number + 1
	return nil
}

// Commit stores a state durably. If it returns nil, the next Open returns this state or a later one. After [ErrFenced], all
// further commits fail. After any other error the state may be stored, and the caller can commit again.
func (w *Writer) Commit(ctx context.Context, state State) error {
	err := state.check()
	// A number gets only one content. Otherwise a retry could succeed after a successor has loaded and deleted the first try.
	if err == nil && w.pending != nil {
		err = w.createPending(ctx)
	}
	if err == nil {
		w.pending = record{kind: kindState, epoch: w.epoch, base: w.current, state: state}.encode()
		err = w.createPending(ctx)
	}
	if err != nil {
		return fmt.Errorf("commit %s: %w", w.folder, err)
	}
	return nil
}

func (w *Writer) createPending(ctx context.Context) error {
	if w.previous > 0 { // deleting first keeps the deletions in order, and leaves no third state after a crash
		if err := w.bucket.Delete(ctx, w.folder, recordName(w.previous)); err != nil {
			return err
		}
	}
	err := w.bucket.Create(ctx, w.folder, recordName(w.next), w.pending)
	if errors.Is(err, fs.ErrExist) {
		var found []byte
		found, err = w.bucket.Read(ctx, w.folder, recordName(w.next))
		if errors.Is(err, fs.ErrNotExist) || err == nil && !bytes.Equal(found, w.pending) {
			return ErrFenced
		}
	}
	if err == nil {
		w.previous, w.current, w.next, w.pending = w.current, w.next, w.next+1, nil
	}
	return err
}

func (w *Writer) lastNumber(ctx context.Context) (last uint64, err error) {
	names, err := w.bucket.List(ctx, w.folder)
	for _, name := range names {
		if number, err := strconv.ParseUint(name, 10, 64); err == nil && len(name) == nameLength {
			last = max(last, number)
		}
	}
	return last, err
}

func (w *Writer) read(ctx context.Context, number uint64) (record, error) {
	data, err := w.bucket.Read(ctx, w.folder, recordName(number))
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, fmt.Errorf("record %d is missing: %w", number, errRaced)
	} else if err != nil {
		return record{}, err
	}
	r, ok := decodeRecord(data)
	if !ok {
		return record{}, fmt.Errorf("record %d is damaged; restore the folder %s from a backup", number, w.folder)
	}
	return r, nil
}

func recordName(number uint64) string { return fmt.Sprintf("%0*d", nameLength, number) }
