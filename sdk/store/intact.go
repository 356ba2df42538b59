package store

import (
	"context"
	"errors"

	"github.com/trunkline-edge/trunkline/wire"
)

// IntactEpoch returns the epoch of the last backend that has opened a room and found or committed content there. It returns 0 if the
// bucket has no such room, or if the only record of that epoch is one commit. It only reads.
func IntactEpoch(ctx context.Context, bucket Bucket, id wire.RoomID) (wire.Epoch, error) {
	folder := folderName(id)
	room, _, err := readNewest(ctx, bucket, folder)
	if errors.Is(err, ErrNoRoom) {
		return 0, nil
	}
	if err != nil || room.Content == nil {
		return 0, err
	}

	numbers, _, err := listFolder(ctx, bucket, folder)
	states := 0
	for _, number := range numbers {
		r, err := readRecord(ctx, bucket, folder, number)
		if err != nil && !errors.Is(err, errRaced) {
			return 0, err
		}
		if err != nil || r.epoch != room.Epoch {
			continue
		}
		// One commit without the seal that Open writes proves nothing. A commit leaves such a record in the empty directory below a mount
		// that has just been lost.
		if r.kind == kindSeal || states > 0 {
			return room.Epoch, nil
		}
		states++
	}
	return 0, err
}

// DeletedEpoch returns the epoch of the backend that has deleted a room. It returns 0 unless the room is deleted. It only reads.
func DeletedEpoch(ctx context.Context, bucket Bucket, id wire.RoomID) (wire.Epoch, error) {
	room, _, err := readNewest(ctx, bucket, folderName(id))
	if errors.Is(err, ErrNoRoom) || err == nil && !room.Deleted {
		return 0, nil
	}
	return room.Epoch, err
}
