package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// This file detects a room whose state is missing, as in a file-level copy of a store in use. sdk/js/backend/store/lost.js is its twin,
// and docs/internals/design/store.md explains the rules.

// ErrStateLost means that a room has had a commit, but its folder lacks that state. The room cannot be opened or read until the folder is
// restored, or [DiscardLost] has accepted the loss.
var ErrStateLost = errors.New("a record is missing, so the room's state is lost")

// markerPrefix begins the name of a marker: an empty file that proves that the state with the number in its name was committed.
const markerPrefix = "saved-"

func markerName(number uint64) string { return markerPrefix + recordName(number) }

func markerNumber(file string) (number uint64, ok bool) {
	text, isMarker := strings.CutPrefix(file, markerPrefix)
	number, ok = recordNumber(text)
	return number, ok && isMarker
}

// A backgroundCreator is a Bucket that can create an empty file after the call has returned, in order with its deletions.
type backgroundCreator interface{ CreateInBackground(folder, name string) }

// createMarker marks the room as saved, unless it has a marker already. It follows the state, so that a crashed first commit leaves none.
// The commit has succeeded by then, so after an error the next commit tries again.
func (w *Writer) createMarker(ctx context.Context) {
	if w.marker != "" {
		return
	}
	bucket, name := w.bucket, markerName(w.current)
	if checked, ok := bucket.(Checked); ok {
		bucket = checked.Bucket
	}
	if background, ok := bucket.(backgroundCreator); ok {
		background.CreateInBackground(w.folder, name)
	} else if err := bucket.Create(ctx, w.folder, name, []byte{}); err != nil && !errors.Is(err, fs.ErrExist) {
		return
	}
	w.marker = name
}

// lacksState reports whether the listing shows that a state is missing. newest is its newest record, if it has any.
func (l listing) lacksState(newest *record) bool {
	switch {
	case len(l.numbers) == 0: // a seal precedes both files, and the newest record is never deleted
		return l.marked > 0 || l.nameFile != ""
	case newest.kind == kindState:
		return false
	case newest.previous > 0:
		return !slices.Contains(l.numbers, newest.previous)
	}
	return l.marked > l.newest() // after a deletion, the newest record has a higher number than any marker
}

// checkState returns ErrStateLost if a folder lacks its state. A listing is not atomic and may be old, so it takes two that agree. If they
// differ, it returns errRaced.
func checkState(ctx context.Context, bucket Bucket, folder string, files listing, newest *record) error {
	if !files.lacksState(newest) {
		return nil
	}
	again, err := listFiles(ctx, bucket, folder)
	if err != nil {
		return err
	} else if again.newest() != files.newest() || !again.lacksState(newest) {
		return errRaced
	}
	return lostError(folder)
}

// explainMissingBase returns errRaced if a later record explains why a delta's base is missing, and otherwise ErrStateLost.
func explainMissingBase(ctx context.Context, bucket Bucket, folder string, newest uint64) error {
	files, err := listFiles(ctx, bucket, folder)
	if err != nil {
		return err
	} else if files.newest() != newest {
		return errRaced
	}
	return lostError(folder)
}

func lostError(folder string) error {
	return fmt.Errorf("%w, as after copying the files of a store in use; restore the folder %s from another backup, "+
		"or accept the loss with 'trunkline store discard %s --store STORE'", ErrStateLost, folder, strings.TrimPrefix(folder, folderPrefix))
}

// DiscardLost accepts the loss of a room for which [ReadRoom] returns [ErrStateLost]. It deletes the room, which then starts empty. It
// fails for any other room, and changes nothing.
func DiscardLost(ctx context.Context, bucket Bucket, nameOrID string) (err error) {
	id, isID := parseID(nameOrID)
	if !isID {
		id, err = findByName(ctx, bucket, nameOrID)
	}
	if err == nil {
		err = discardLost(ctx, bucket, folderName(id))
	}
	if err != nil {
		return fmt.Errorf("discard stored room %.64q: %w", nameOrID, err)
	}
	return nil
}

func discardLost(ctx context.Context, bucket Bucket, folder string) error {
	names, err := bucket.List(ctx, folder) // first, so that no file of a successor is among them
	if err != nil {
		return err
	}
	if _, _, err := readBelowFreeze(ctx, bucket, folder); err == nil {
		return errors.New("its state is not lost")
	} else if !errors.Is(err, ErrStateLost) {
		return err
	}

	files := parseListing(names)
	var newest record
	if len(files.numbers) > 0 {
		if newest, err = readRecord(ctx, bucket, folder, files.newest()); err != nil {
			return err
		}
	}
	tombstone := record{kind: kindSeal, epoch: newest.epoch, state: State{Content: []byte(tombstoneContent)}}
	number := max(files.newest(), files.marked, 1) + 1
	if err := bucket.Create(ctx, folder, recordName(number), tombstone.encode()); err != nil {
		return err
	}
	for _, name := range obsoleteFiles(names, number) {
		if err := bucket.Delete(ctx, folder, name); err != nil {
			return err
		}
	}
	return nil
}
