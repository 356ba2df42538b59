package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file reads the files of a room's last commit, and freezes a room so that no backend can write it, both for 'trunkline store copy'.
// docs/internals/design/store.md#copying-a-store has its rules.

// Snapshot has the files from which another store can continue a room. An incremental commit is expanded into a full record.
type Snapshot struct {
	Folder string
	// Files has the file with the room's name, if any, and then one record.
	Files []File
	// Marker names the empty file that marks the room as saved, if it has one. A copy must create it after Files.
	Marker string
	// Epoch and Number are those of the record. A later commit has a higher epoch, or the same one and a higher number.
	Epoch  wire.Epoch
	Number uint64
	// HasContent is false if the room is deleted or has no commit yet.
	HasContent bool
	// IsFrozen is true if [Freeze] has stopped all further commits.
	IsFrozen bool
}

// File is the name and content of a file in a room's folder.
type File struct {
	Name string
	Data []byte
}

// ReadSnapshot returns the files from which another store can continue a room at its last commit, or [ErrNoRoom]. It only reads, so the
// room's backend may go on committing.
func ReadSnapshot(ctx context.Context, bucket Bucket, id wire.RoomID) (Snapshot, error) {
	snapshot, err := readSnapshot(ctx, bucket, folderName(id))
	if err == nil && snapshot.HasContent && len(snapshot.Files) == 1 { // a deletion may just have removed the name
		snapshot, err = readSnapshot(ctx, bucket, folderName(id))
	}
	if err != nil {
		return Snapshot{}, fmt.Errorf("read stored room %v: %w", id, err)
	}
	return snapshot, nil
}

func readSnapshot(ctx context.Context, bucket Bucket, folder string) (Snapshot, error) {
	room, nameFile, err := readBelowFreeze(ctx, bucket, folder)
	if err != nil {
		return Snapshot{}, err
	}

	snapshot := Snapshot{Folder: folder, Epoch: room.record.epoch, Number: room.number, HasContent: room.Content != nil, IsFrozen: room.isFrozen}
	if snapshot.HasContent { // otherwise the file may belong to a deleted room
		name, err := readName(ctx, bucket, folder, nameFile)
		if err != nil {
			return Snapshot{}, err
		} else if name != "" {
			snapshot.Files = []File{{nameFile, []byte(name)}}
		}
	}
	if snapshot.HasContent && room.marked > 0 && room.marked <= room.number {
		snapshot.Marker = markerName(room.marked)
	}
	snapshot.Files = append(snapshot.Files, File{recordName(room.number), room.file})
	return snapshot, nil
}

// frozenEpoch is the epoch of the record that Freeze writes. It is above that of any backend, so none can open the room again.
const frozenEpoch wire.Epoch = math.MaxUint64

// Freeze fences a room's writer, and keeps all backends from opening the room again. It adds a small record and removes none of
// the room's, so [ReadRoom] and [ReadSnapshot] still return the last commit. [IntactEpoch] returns 0 for a frozen room. Freeze tries
// again if a backend writes the room at the same time, and fails after 64 attempts.
func Freeze(ctx context.Context, bucket Bucket, id wire.RoomID) error {
	err := errRaced
	for attempt := 0; attempt < maxReadAttempts && errors.Is(err, errRaced); attempt++ {
		err = tryFreeze(ctx, bucket, folderName(id))
	}
	if errors.Is(err, errRaced) {
		return fmt.Errorf("freeze stored room %v: a backend keeps writing it; stop that backend", id)
	} else if err != nil {
		return fmt.Errorf("freeze stored room %v: %w", id, err)
	}
	return nil
}

// tryFreeze appends a record without a state and with the highest possible epoch to a room's folder, which fences all backends. It returns
// errRaced if a writer has got ahead of it.
func tryFreeze(ctx context.Context, bucket Bucket, folder string) error {
	last, err := newestNumber(ctx, bucket, folder)
	if err != nil {
		return err
	}

	err = bucket.Create(ctx, folder, recordName(last+1), record{kind: kindSeal, epoch: frozenEpoch}.encode())
	if errors.Is(err, fs.ErrExist) {
		return errRaced
	} else if err != nil {
		return err
	}

	newest, err := newestNumber(ctx, bucket, folder)
	if err != nil || newest == last+1 {
		return err
	}
	// Report a race, because a writer has used and deleted this record number meanwhile, so the new record fences nothing.
	return errRaced
}

// isFreeze reports whether r is the record that Freeze writes: one with frozenEpoch and, unlike those of Open and Delete, no content.
func (r *record) isFreeze() bool {
	return r.kind == kindSeal && r.epoch == frozenEpoch && len(r.state.Content) == 0
}

// newestNumber returns the highest record number in a folder, or 0 if the folder has no records.
func newestNumber(ctx context.Context, bucket Bucket, folder string) (uint64, error) {
	numbers, _, err := listFolder(ctx, bucket, folder)
	return slices.Max(append(numbers, 0)), err
}

// readBelowFreeze returns the last commit in a room's folder, and the name of the file with the room's name. It skips the records that
// Freeze has added, so that tools see a frozen room as it was before.
func readBelowFreeze(ctx context.Context, bucket Bucket, folder string) (storedRoom, string, error) {
	for isFrozen := false; ; isFrozen = true {
		room, nameFile, err := readNewest(ctx, bucket, folder)
		room.isFrozen = isFrozen
		if err != nil || !room.record.isFreeze() {
			return room, nameFile, err
		}
		bucket = hidingBucket{bucket, recordName(room.number)}
	}
}

// hidingBucket wraps a Bucket, and leaves one file's name out of its listings.
type hidingBucket struct {
	Bucket
	hidden string
}

func (b hidingBucket) List(ctx context.Context, folder string) ([]string, error) {
	names, err := b.Bucket.List(ctx, folder)
	return slices.DeleteFunc(names, func(name string) bool { return name == b.hidden }), err
}
