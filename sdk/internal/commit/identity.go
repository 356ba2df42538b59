package commit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	storeFolder = "store"
	idFile      = "id"
	// maxSampleRooms limits the number of rooms that a backend reads to recognize its store.
	maxSampleRooms = 32
	// closedPrefix begins the text that 'trunkline store copy' puts in place of the ID in the file store/id, to close the store to backends.
	// The rest of the text says what to do.
	closedPrefix = "not for backends: "
)

var errStoreChanged = errors.New("the file store/id is missing or has changed, and the rooms are gone too; mount the store again, " +
	"or restart the backend and run 'trunkline apps adopt-store'")

// storeIdentity checks whether a bucket is still the store with which the backend has started. It first compares the file store/id. If that
// file is missing or has changed, it looks for known rooms in the bucket. sdk/js/backend/commit/identity.js has the same rules.
type storeIdentity struct {
	id      wire.StoreID       // constant while rooms run
	folders store.FolderLister // nil if the bucket cannot list its folders
	log     *slog.Logger

	mu      sync.Mutex   // guards the fields below
	opened  []wire.Held  // the rooms that the backend has opened last, newest first
	laterID wire.StoreID // an ID that another backend has written into this store, or 0
}

// remember adds a room that the backend has opened in the confirmed store to the rooms by which it recognizes that store. Only the newest
// maxSampleRooms are kept.
func (s *storeIdentity) remember(room wire.RoomID, epoch wire.Epoch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opened = slices.DeleteFunc(s.opened, func(h wire.Held) bool { return h.Room == room })
	s.opened = slices.Insert(s.opened, 0, wire.Held{Room: room, Epoch: epoch})
	s.opened = s.opened[:min(len(s.opened), maxSampleRooms)]
}

// confirm reads the file store/id, and fails if bucket is another store, or a closed one. A changed ID passes if the store still has a
// known room. If the file is missing from a store that shows earlier use, confirm writes it again. wanted is the room that is about to be
// opened, if any.
func (s *storeIdentity) confirm(ctx context.Context, bucket store.Bucket, wanted ...wire.Held) error {
	data, err := bucket.Read(ctx, storeFolder, idFile)
	if errors.Is(err, fs.ErrNotExist) {
		return s.restoreID(ctx, bucket, wanted)
	}
	if err != nil {
		return err
	}

	text := strings.TrimSpace(string(data))
	found, _ := strconv.ParseUint(text, 16, 32)
	err = s.acceptID(ctx, bucket, wire.StoreID(found), wanted)
	if errors.Is(err, errStoreChanged) && strings.HasPrefix(text, closedPrefix) {
		return fmt.Errorf("the store is %.200s", text)
	}
	return err
}

// restoreID writes the missing ID file again, and logs a warning. It fails instead if the bucket has no known room and shows no other
// earlier use, like the empty directory below a lost mount.
func (s *storeIdentity) restoreID(ctx context.Context, bucket store.Bucket, wanted []wire.Held) error {
	opened, _ := s.known()
	err := requireAnyRoom(ctx, bucket, slices.Concat(wanted, opened))
	if errors.Is(err, errStoreChanged) && s.folders != nil {
		err = s.requireEarlierUse(ctx, bucket)
	}
	if err != nil {
		return err
	}

	err = bucket.Create(ctx, storeFolder, idFile, fmt.Appendf(nil, "%08x\n", uint32(s.id)))
	if errors.Is(err, fs.ErrExist) { // another backend was faster
		return nil
	}
	if err == nil {
		s.log.Warn("the file store/id was missing, so this backend has written it again; keep it out of the store's clean-up")
	}
	return err
}

// requireEarlierUse returns errStoreChanged unless the bucket contains the folder of the ID file, or an intact room among its first
// maxSampleRooms rooms. A directory keeps that folder when the file is deleted.
func (s *storeIdentity) requireEarlierUse(ctx context.Context, bucket store.Bucket) error {
	folders, err := s.folders.Folders(ctx)
	if err != nil || slices.Contains(folders, storeFolder) {
		return err
	}

	var rooms []wire.Held
	for _, folder := range folders {
		id, err := wire.ParseRoomID(strings.TrimPrefix(folder, "room-"))
		if err == nil && len(rooms) < maxSampleRooms {
			rooms = append(rooms, wire.Held{Room: id})
		}
	}
	return requireAnyRoom(ctx, bucket, rooms)
}

// acceptID returns nil if the ID that was found in the store is the backend's own, or one that it has accepted before. It also accepts,
// remembers and logs a changed ID if the store still has a room that this backend has opened, and otherwise returns errStoreChanged. A
// wrong store may have rooms too, so the wanted room counts as evidence only if the backend has opened no room yet.
func (s *storeIdentity) acceptID(ctx context.Context, bucket store.Bucket, found wire.StoreID, wanted []wire.Held) error {
	rooms, laterID := s.known()
	if found == s.id || found != 0 && found == laterID {
		return nil
	}

	if len(rooms) == 0 {
		rooms = wanted
	}
	if err := requireAnyRoom(ctx, bucket, rooms); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.laterID != found {
		s.log.Warn("the file store/id has changed, but the store has its rooms, so this backend goes on; " +
			"restart it, so that it shares rooms with the backends that have started since")
	}
	s.laterID = found
	return nil
}

func (s *storeIdentity) known() (opened []wire.Held, laterID wire.StoreID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.opened), s.laterID
}

// requireAnyRoom returns errStoreChanged unless the bucket has at least one of the rooms intact, in the given epoch or a later one.
func requireAnyRoom(ctx context.Context, bucket store.Bucket, rooms []wire.Held) error {
	for _, room := range rooms {
		epoch, err := ignoreDamage(store.IntactEpoch(ctx, bucket, room.Room))
		if err != nil || epoch != 0 && epoch >= room.Epoch {
			return err
		}
	}
	return errStoreChanged
}

// findEpoch returns the stored epoch of a room that the node asks about, or 0 if the store lacks the room. For a deleted room, it returns
// the epoch only if the room has no row in the node's table. With a row it returns 0, as the deletion may have failed below a lost mount.
func findEpoch(ctx context.Context, bucket store.Bucket, room wire.Held) (wire.Epoch, error) {
	epoch, err := ignoreDamage(store.IntactEpoch(ctx, bucket, room.Room))
	if err != nil || epoch != 0 || room.Epoch != 0 {
		return epoch, err
	}
	return ignoreDamage(store.DeletedEpoch(ctx, bucket, room.Room))
}

// ignoreDamage treats a damaged room as a missing one: it drops any error that is not a failure of the bucket.
func ignoreDamage(epoch wire.Epoch, err error) (wire.Epoch, error) {
	if _, ofBucket := errors.AsType[bucketError](err); ofBucket {
		return 0, err
	}
	return epoch, nil
}
