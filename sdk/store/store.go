// Package store commits a room's content to a [Bucket] that all backends of an app share. The room's epoch is
// the fencing token: after a backend has opened a room, every commit of an earlier backend fails.
//
// Most backends only set sdk.BackendConfig.Store to a [Dir], a [Postgres] or an [S3]. Tools look into a store with
// [ListRooms] and [ReadRoom]. Only [Postgres] starts goroutines, which end soon after the calls that they serve.
// docs/internals/design/store.md explains the rules and the format, which sdk/js/backend/store/store.js shares.
package store

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"github.com/trunkline-edge/trunkline/wire"
)

// Bucket is a storage that creates, reads, lists and deletes immutable files in folders. Each call must see the effects of all calls that
// have returned, on any machine.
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

// EpochError is the [ErrFenced] of an [Open] that found a higher epoch than its own in the store. Stored is that epoch.
type EpochError struct{ Stored wire.Epoch }

func (e *EpochError) Error() string { return fmt.Sprintf("%v in epoch %d", ErrFenced, e.Stored) }
func (e *EpochError) Unwrap() error { return ErrFenced }

const (
	maxOpenAttempts = 32
	nameLength      = 16
	folderPrefix    = "room-"
)

// Writer commits the states of one room in one epoch, and can delete the room. [Open] returns it. It is not safe for concurrent use.
type Writer struct {
	bucket   Bucket
	folder   string
	epoch    wire.Epoch
	seal     []byte // the writer's own seal, which the next writer deletes
	sealName string
	next     uint64 // number of the next record
	current  uint64 // number of the newest state, or 0
	previous uint64 // number of the state before current, or 0
	pending  []byte // the record that a failed Create may have written as next
	nameFile string // the file with the room's name, or empty
	name     string // its content, or empty
	marker   string // the file that marks the room as saved, or empty
	deletion deletion

	loaded     uint64 // number of the state that Open loaded
	loadedBase uint64 // its base if it is a delta, or 0

	inherited Remains // of a deleted room; they pass from seal to seal until the next commit
}

func folderName(room wire.RoomID) string { return folderPrefix + room.String() }

// Exists reports whether a room was ever opened, even if it was deleted since. Unlike [Open], it writes nothing.
func Exists(ctx context.Context, bucket Bucket, room wire.RoomID) (bool, error) {
	files, err := listFiles(ctx, bucket, folderName(room))
	if err != nil {
		return false, fmt.Errorf("look for stored room %v: %w", room, err)
	}
	return len(files.numbers) > 0 || files.lacksState(nil), nil
}

// Open fences all earlier writers of a room, deletes the room's obsolete records, and returns a Writer for the given epoch and the last
// committed state. State.Content is nil if the room has no commit. Open returns an *[EpochError] if the room was opened with a higher
// epoch. It returns [ErrStateLost] if the last commit is missing. It tries again if another backend writes the room at the same time, and
// fails after 32 attempts.
func Open(ctx context.Context, bucket Bucket, room wire.RoomID, epoch wire.Epoch) (*Writer, State, error) {
	for attempt := 1; ; attempt++ {
		w := &Writer{bucket: bucket, folder: folderName(room), epoch: epoch}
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
	files, err := listFiles(ctx, w.bucket, w.folder)
	if err != nil {
		return State{}, err
	}

	last, nameFile := files.newest(), files.nameFile
	var loaded record
	if len(files.numbers) > 0 {
		loaded, _, err = readExpanded(ctx, w.bucket, w.folder, last, last)
		if err != nil {
			return State{}, err
		}
		if loaded.epoch > w.epoch {
			return State{}, &EpochError{loaded.epoch}
		}
		w.current = last
		if loaded.kind == kindSeal {
			w.current = loaded.previous
			w.inherited = loaded.state.remains()
		}
	}
	if err := checkState(ctx, w.bucket, w.folder, files, &loaded); err != nil {
		return State{}, err
	}
	if w.current > 0 && files.marked > 0 { // without a state, the marker belongs to a deleted room
		w.marker = markerName(files.marked)
	}

	older, name, err := w.createSeal(ctx, last+1, nameFile)
	if err != nil {
		return State{}, err
	}

	if w.current == 0 {
		loaded = record{state: w.inherited.with(nil)}
	} else if w.current != last { // the newest record cannot have been replaced, because no other has followed it
		loaded, _, err = readExpanded(ctx, w.bucket, w.folder, w.current, last+1)
		if err != nil {
			return State{}, err
		} else if loaded.kind != kindState { // a paused opener has reused the number of the deleted state
			return State{}, errRaced
		}
	}

	// A writer's own seal must be gone before the seal that has taken its next number, so the order matters.
	w.loaded, w.loadedBase = w.current, loaded.delta.base
	for _, number := range older {
		if number == w.current || number == w.loadedBase {
			continue
		}
		if err := w.bucket.Delete(ctx, w.folder, recordName(number)); err != nil {
			return State{}, err
		}
	}

	if w.nameFile == nameFile && isRoomName(string(name)) {
		loaded.state.Name = string(name)
	} else {
		loaded.state.Name, err = readName(ctx, w.bucket, w.folder, w.nameFile)
	}
	w.name = loaded.state.Name
	return loaded.state, err
}

// createSeal writes a seal, a record that takes the next number and so makes the previous writer's next commit fail. It returns the older
// record numbers in ascending order, and the content of the file named other if the bucket can read it in the same call. It returns
// errRaced if another writer was faster, and errOverwrites if a second write shows that the bucket overwrites files.
func (w *Writer) createSeal(ctx context.Context, number uint64, other string) (older []uint64, peeked []byte, err error) {
	// Give the new record random content, to distinguish it from that of a paused Open with the same number and epoch.
	sealed := w.inherited.with([]byte(rand.Text()))
	w.seal = record{kind: kindSeal, epoch: w.epoch, previous: w.current, state: sealed}.encode()
	w.sealName = recordName(number)
	w.next = number + 1

	peeked, err = CreateAndPeek(ctx, w.bucket, w.folder, w.sealName, w.seal, other)
	if errors.Is(err, fs.ErrExist) {
		return nil, nil, errRaced
	} else if err != nil {
		return nil, nil, err
	}

	again := fs.ErrExist
	if _, checked := w.bucket.(Checked); !checked { // equal bytes could pass for a retry of the first Create
		again = w.bucket.Create(ctx, w.folder, w.sealName, record{kind: kindSeal, epoch: w.epoch, previous: w.current}.encode())
	}
	if again != nil && !errors.Is(again, fs.ErrExist) {
		return nil, nil, again
	}

	numbers, nameFile, err := listFolder(ctx, w.bucket, w.folder)
	if w.current > 0 { // otherwise the file may belong to a deleted room, and may disappear
		w.nameFile = nameFile
	}
	switch {
	case err != nil:
		return nil, nil, err
	// Report a race unless the new record is the newest. While this process was paused, a writer may have used and deleted its number, and
	// it then fences nothing.
	case len(numbers) == 0 || slices.Max(numbers) != number:
		return nil, nil, errRaced
	case again == nil:
		return nil, nil, errOverwrites
	}
	return numbers[:len(numbers)-1], peeked, nil
}

// OpensSinceCommit returns how often the room was opened since its last commit, including this writer's Open.
func (w *Writer) OpensSinceCommit() uint64 { return w.next - 1 - w.current }

// Commit stores a state durably. If it returns nil, the next Open returns this state or a later one. After an error, the state
// may be stored too. After [ErrFenced], all further commits fail. After any other error, the caller can commit again.
func (w *Writer) Commit(ctx context.Context, state State) error {
	err := state.check()
	if w.deletion.started {
		err = errDeleted
	}
	if err == nil { // the name comes first, so that a crash never leaves the content without it
		err = w.createName(ctx, state.Name)
	}

	// First finish the record of an earlier commit that failed, so that its number never gets other content. Otherwise a retry would
	// mistake its first try for the record of another writer.
	if err == nil && w.pending != nil {
		err = w.createPending(ctx)
	}
	if err == nil {
		w.pending = record{kind: kindState, epoch: w.epoch, previous: w.current, state: state}.encode()
		err = w.createPending(ctx)
	}

	if err != nil {
		return fmt.Errorf("commit %s: %w", w.folder, err)
	}
	w.createMarker(ctx)
	return nil
}

func (w *Writer) createPending(ctx context.Context) error {
	if w.previous > 0 { // deleting first keeps the deletions in order, and leaves no third state after a crash
		if err := w.bucket.Delete(ctx, w.folder, recordName(w.previous)); err != nil {
			return err
		}
	}
	if w.loadedBase > 0 && w.previous == w.loaded { // this writer's own states are all full
		if err := w.bucket.Delete(ctx, w.folder, recordName(w.loadedBase)); err != nil {
			return err
		}
	}

	seal, err := CreateAndPeek(ctx, w.bucket, w.folder, recordName(w.next), w.pending, w.sealName)
	if errors.Is(err, fs.ErrExist) {
		err = w.expectFile(ctx, recordName(w.next), w.pending)
	}
	if err == nil && !bytes.Equal(seal, w.seal) { // the number may have been free only because a later writer has deleted the seal there
		err = w.expectFile(ctx, w.sealName, w.seal)
	}

	if err == nil {
		w.previous, w.current = w.current, w.next
		w.next++
		w.pending = nil
	}
	return err
}

// expectFile reads a file in the room's folder, and returns ErrFenced if the file is missing or has other bytes than the expected ones.
func (w *Writer) expectFile(ctx context.Context, name string, want []byte) error {
	found, err := w.bucket.Read(ctx, w.folder, name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !bytes.Equal(found, want) {
		return ErrFenced
	}
	return err
}

func readRecord(ctx context.Context, bucket Bucket, folder string, number uint64) (record, error) {
	r, _, err := readRecordFile(ctx, bucket, folder, number)
	return r, err
}

// readRecordFile reads and decodes the record with the given number in a room's folder, and also returns its bytes. A missing record
// gives errRaced.
func readRecordFile(ctx context.Context, bucket Bucket, folder string, number uint64) (record, []byte, error) {
	data, err := bucket.Read(ctx, folder, recordName(number))
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, nil, fmt.Errorf("record %d is missing: %w", number, errRaced)
	} else if err != nil {
		return record{}, nil, err
	}
	r, err := decodeRecord(data)
	if err != nil {
		return record{}, nil, explainUndecodable(err, folder, number)
	}
	return r, data, nil
}

func explainUndecodable(err error, folder string, number uint64) error {
	if errors.Is(err, errNewer) {
		return fmt.Errorf("a newer SDK has written record %d of the folder %s; upgrade this backend's SDK", number, folder)
	}
	return fmt.Errorf("record %d is damaged; restore the folder %s from a backup", number, folder)
}

func recordNumber(name string) (number uint64, ok bool) {
	number, err := strconv.ParseUint(name, 10, 64)
	return number, err == nil && len(name) == nameLength
}

func recordName(number uint64) string { return fmt.Sprintf("%0*d", nameLength, number) }
