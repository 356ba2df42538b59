package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file lists a store's rooms and reads their last commits for tools, and never writes. sdk/js/backend/store/inspect.js is its twin.

// parallelSearches is the number of rooms whose names findByName reads concurrently.
const parallelSearches = 16

// FolderLister is a [Bucket] that can list its folders, as [Dir], [Postgres] and [S3] do.
type FolderLister interface {
	// Folders returns the names of the bucket's folders in any order.
	Folders(ctx context.Context) ([]string, error)
}

var (
	_ FolderLister = Dir("")
	_ FolderLister = Postgres{}
	_ FolderLister = S3{}
)

// Room is what a store has of a room at one moment: its ID, name, kind and epoch, the content and alarm of its last commit, the number of
// its unsent posts and dead letters, and whether it is deleted.
type Room struct {
	ID wire.RoomID
	// Name is the room's name, or empty if the store does not have it.
	Name string
	// Epoch is that of the last backend that has opened the room.
	Epoch wire.Epoch
	// Content is the application's data in the room's last commit. It is nil if the room is deleted or has no commit yet.
	Content []byte
	Alarm   Alarm
	Deleted bool
	// Kind is the name of the room's kind, or empty if the room has none.
	Kind string
	// UnsentPosts counts the room's posts that no target has confirmed yet. A deleted room may have some.
	UnsentPosts int
	// DeadLetters counts the failed posts that the room keeps for an operator. A deleted room may have some.
	DeadLetters int
}

var (
	// ErrNoRoom means that no backend has stored the room.
	ErrNoRoom = errors.New("the store has no such room")
	// ErrNoStore means that no backend has used the bucket.
	ErrNoStore = errors.New("it has neither rooms nor the file store/id")

	errNoFolders = errors.New("the bucket has no method Folders; add one, or read a room by its ID")
)

const maxReadAttempts = 64

// inspectionKey is the context key that marks a tool's reads. No backend acts on them, so a read-only Postgres replica may answer.
type inspectionKey struct{}

func forInspection(ctx context.Context) context.Context {
	return context.WithValue(ctx, inspectionKey{}, true)
}

func isInspection(ctx context.Context) bool { return ctx.Value(inspectionKey{}) != nil }

// ListRooms returns the IDs of a store's rooms in ascending order, including the deleted ones. It only reads. The bucket must be
// a [FolderLister]. If no backend has used the bucket, ListRooms returns [ErrNoStore].
func ListRooms(ctx context.Context, bucket Bucket) ([]wire.RoomID, error) {
	ids, err := listRooms(forInspection(ctx), bucket)
	if err != nil {
		return nil, fmt.Errorf("list the store %s: %w", describe(bucket), err)
	}
	return ids, nil
}

func listRooms(ctx context.Context, bucket Bucket) (ids []wire.RoomID, err error) {
	lister, ok := bucket.(FolderLister)
	if !ok {
		return nil, errNoFolders
	}
	folders, err := lister.Folders(ctx)
	if err != nil {
		return nil, err
	}

	for _, folder := range folders {
		text, isRoom := strings.CutPrefix(folder, folderPrefix)
		if id, isID := parseID(text); isRoom && isID {
			ids = append(ids, id)
		}
	}

	if len(ids) > 0 {
		slices.Sort(ids)
		return slices.Compact(ids), nil
	}
	// There are no rooms. The file with the store's ID tells an empty store from a bucket that no backend has used.
	_, err = bucket.Read(ctx, idFolder, idName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoStore
	}
	return nil, err
}

// parseID parses a room's ID, and reports whether the text is an ID in its canonical form. Any other text is a room's name.
func parseID(text string) (id wire.RoomID, ok bool) {
	id, err := wire.ParseRoomID(text)
	return id, err == nil && id.String() == text
}

// ReadRoom returns the last commit of a room, or [ErrNoRoom] or [ErrStateLost]. Unlike [Open], it only reads, so the room's backend may
// go on committing meanwhile.
//
// An ID works with any bucket. For a name, ReadRoom searches all rooms of a [FolderLister], so in a large store pass the ID from
// [wire.RoomOf]. It fails if several rooms have the name.
func ReadRoom(ctx context.Context, bucket Bucket, nameOrID string) (room Room, err error) {
	ctx = forInspection(ctx)
	id, isID := parseID(nameOrID)
	if !isID {
		id, err = findByName(ctx, bucket, nameOrID)
	}
	if err == nil {
		room, err = readRoom(ctx, bucket, id)
	}
	if err != nil {
		return Room{}, fmt.Errorf("read stored room %.64q: %w", nameOrID, err)
	}
	return room, nil
}

func findByName(ctx context.Context, bucket Bucket, name string) (wire.RoomID, error) {
	if !isRoomName(name) {
		return 0, wire.ErrRoomName
	}
	ids, err := ListRooms(ctx, bucket)
	if err != nil {
		return 0, err
	}

	var found []wire.RoomID
	for batch := range slices.Chunk(ids, parallelSearches) {
		var matches [parallelSearches]bool
		var errs [parallelSearches]error
		var reads sync.WaitGroup
		for i, id := range batch {
			reads.Go(func() { matches[i], errs[i] = hasName(ctx, bucket, id, name) })
		}
		reads.Wait()

		for i, id := range batch {
			if errs[i] != nil {
				return 0, errs[i]
			} else if matches[i] {
				found = append(found, id)
			}
		}
	}

	switch len(found) {
	case 0:
		return 0, ErrNoRoom
	case 1:
		return found[0], nil
	}
	return 0, fmt.Errorf("several apps share the store, and the rooms %v have this name; use an ID", found)
}

// hasName does not use readName, so that one room's corrupt name cannot fail the search for another.
func hasName(ctx context.Context, bucket Bucket, id wire.RoomID, name string) (bool, error) {
	_, file, err := listFolder(ctx, bucket, folderName(id))
	if err != nil || file == "" {
		return false, err
	}
	data, err := bucket.Read(ctx, folderName(id), file)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return string(data) == name, err
}

func readRoom(ctx context.Context, bucket Bucket, id wire.RoomID) (Room, error) {
	folder := folderName(id)
	room, nameFile, err := readBelowFreeze(ctx, bucket, folder)
	if err == nil && room.Content != nil { // otherwise the file may belong to a deleted room
		room.Name, err = readName(ctx, bucket, folder, nameFile)
	}
	room.ID = id
	return room.Room, err
}

// storedRoom is a room as read from the store, with the number and bytes of the record from which a backend would load it. That is its
// newest state or, if it has no content, the record that its last Open or deletion has left.
type storedRoom struct {
	Room
	number uint64
	record record
	file   []byte

	marked   uint64 // the number of its newest marker, or 0
	isFrozen bool
}

// readNewest returns the last commit in a room's folder and the name of the file with the room's name, or ErrNoRoom for an empty folder.
// Writers may create and delete records meanwhile. So it accepts a record only if the next listing still ends with it, or a second read
// finds the same epoch, and fails after maxReadAttempts listings. docs/internals/design/store.md explains the rules.
func readNewest(ctx context.Context, bucket Bucket, folder string) (room storedRoom, nameFile string, err error) {
	var listed uint64 // the newest record of the previous listing
	var read uint64   // the record that room comes from, or 0
	for range maxReadAttempts {
		files, err := listFiles(ctx, bucket, folder)
		if err != nil {
			return storedRoom{}, "", err
		} else if len(files.numbers) == 0 {
			if err := checkState(ctx, bucket, folder, files, nil); !errors.Is(err, errRaced) {
				return storedRoom{}, "", cmp.Or(err, ErrNoRoom)
			}
			continue
		}
		newest, nameFile := files.newest(), files.nameFile
		if newest == read {
			return room, nameFile, nil
		}

		// If the record numbers have grown since the previous listing, read ahead of the newest by half of that growth. A fast writer would
		// delete the newest record before a distant reader gets it.
		target := newest
		if listed > 0 && newest > listed {
			target += (newest - listed) / 2
		}
		listed = newest

		later, err := readRoomAt(ctx, bucket, folder, files, target)
		switch {
		case errors.Is(err, errRaced):
		case err != nil:
			return storedRoom{}, "", err
		case read > 0 && later.Epoch == room.Epoch: // the same writer has continued, so the earlier record did not come from a fenced writer
			return room, nameFile, nil
		default:
			room, read = later, target
		}
	}
	return storedRoom{}, "", fmt.Errorf("a record is missing; try again if a backend has the room, or else restore the folder %s from a backup", folder)
}

// readRoomAt returns the room as of the record with the given number. If that record holds no state, it reads the earlier state to which
// the record points, if any. It returns errRaced if a writer has deleted one of these records since the listing.
func readRoomAt(ctx context.Context, bucket Bucket, folder string, files listing, number uint64) (storedRoom, error) {
	r, file, err := readExpanded(ctx, bucket, folder, number, number)
	if err == nil && number == files.newest() {
		err = checkState(ctx, bucket, folder, files, &r)
	}
	if err != nil {
		return storedRoom{}, err
	}
	room := storedRoom{Room: Room{Epoch: r.epoch}, number: number, record: r, file: file, marked: files.marked}
	if r.kind == kindSeal && r.previous == 0 {
		// A seal without a previous state means that the room has no state. The seal of an opener has posts only if it has
		// taken them from a tombstone, as each retry of a deleted room's posts does.
		room.Deleted = string(r.state.Content) == tombstoneContent || r.state.Outbox.NeedsSender()
		room.Name = r.state.Outbox.Name // a deleted room has a name and a kind only with unsent posts or dead letters
		room.Kind = r.state.Kind
		room.UnsentPosts = len(r.state.Outbox.Posts)
		room.DeadLetters = len(r.state.Outbox.DeadLetters)
		return room, nil
	}

	if r.kind == kindSeal {
		room.number = r.previous
		r, room.file, err = readExpanded(ctx, bucket, folder, r.previous, number)
		if err != nil {
			return storedRoom{}, err
		} else if r.kind != kindState {
			return storedRoom{}, errRaced
		}
	}

	room.record = r
	room.Content = r.state.Content
	room.Alarm = r.state.Alarm
	room.Kind = r.state.Kind
	room.UnsentPosts = len(r.state.Outbox.Posts)
	room.DeadLetters = len(r.state.Outbox.DeadLetters)
	return room, nil
}
