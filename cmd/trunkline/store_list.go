package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// 'store list' reads up to parallelReads rooms at a time, and fewer if their content would exceed parallelBytes.
const (
	parallelReads = 16
	parallelBytes = 8 << 20
)

// readRooms reads stored rooms in parallel batches, and yields their descriptions in the order of ids. To keep little in memory, it begins
// with one room, and doubles each batch only as far as the size of the largest room so far allows.
func (c *storeListCommand) readRooms(ctx context.Context, bucket store.Bucket, ids []wire.RoomID) iter.Seq[storedRoom] {
	return func(yield func(storedRoom) bool) {
		for count, largest := 1, 1; len(ids) > 0; {
			rooms := make([]storedRoom, min(count, len(ids)))
			var reads sync.WaitGroup
			for i := range rooms {
				reads.Go(func() { rooms[i] = c.readRoom(ctx, bucket, ids[i]) })
			}
			reads.Wait()

			for _, room := range rooms {
				if !yield(room) {
					return
				}
				largest = max(largest, room.Size)
			}

			ids = ids[len(rooms):]
			count = max(1, min(2*count, parallelReads, parallelBytes/largest))
		}
	}
}

// readRoom reads a stored room and returns its description, with the whole content only for --json. A read error becomes part of the
// description, so that one damaged room does not hide the others.
func (c *storeListCommand) readRoom(ctx context.Context, bucket store.Bucket, id wire.RoomID) storedRoom {
	room, err := store.ReadRoom(ctx, bucket, id.String())
	switch {
	case errors.Is(err, store.ErrNoRoom): // the folder's first record is still being written
		return describeStoredRoom(store.Room{ID: id})
	case err != nil:
		return storedRoom{Room: id.String(), Status: "unreadable", Error: err.Error()}
	case c.JSON:
		return describeStoredRoom(room).withContent(room.Content)
	}
	return describeStoredRoom(room)
}

// streamRoomsAsJSON prints what printJSON would print for a storedRoomList, but room by room. It returns the rooms that were unreadable.
func streamRoomsAsJSON(w io.Writer, rooms iter.Seq[storedRoom], next string) (unreadable []storedRoom, err error) {
	if _, err := io.WriteString(w, "{\n  \"rooms\": ["); err != nil {
		return nil, err
	}

	var element bytes.Buffer
	encoder := json.NewEncoder(&element)
	encoder.SetIndent("    ", "  ")
	encoder.SetEscapeHTML(false)

	separator, end := "\n    ", "]"
	for room := range rooms {
		if room.Error != "" {
			unreadable = append(unreadable, room)
		}
		element.Reset()
		element.WriteString(separator)
		if err := encoder.Encode(room); err != nil {
			return nil, err
		}
		if _, err := (terminalSafeJSON{w}).Write(bytes.TrimSuffix(element.Bytes(), []byte("\n"))); err != nil {
			return nil, err
		}
		separator, end = ",\n    ", "\n  ]"
	}

	if next != "" {
		end += fmt.Sprintf(",\n  \"next\": %q", next)
	}
	_, err = io.WriteString(w, end+"\n}\n")
	return unreadable, err
}
