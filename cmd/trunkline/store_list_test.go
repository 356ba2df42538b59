package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// visitedBucket records the folders that were listed.
type visitedBucket struct {
	store.Bucket
	mu      sync.Mutex
	folders map[string]bool
}

func (b *visitedBucket) List(ctx context.Context, folder string) ([]string, error) {
	b.mu.Lock()
	b.folders[folder] = true
	b.mu.Unlock()
	return b.Bucket.List(ctx, folder)
}

func TestStoreListHoldsOnlyAFewLargeRoomsAtATime(t *testing.T) {
	t.Parallel()
	dir, ids := t.TempDir(), []wire.RoomID{1, 2, 3, 4, 5, 6, 7}
	for _, id := range ids {
		saveRoom(t, dir, id, "", strings.Repeat("a", parallelBytes/2))
	}
	bucket := &visitedBucket{Bucket: store.Dir(dir), folders: map[string]bool{}}
	command, printed := storeListCommand{outputFlags: outputFlags{JSON: true}}, 0
	for room := range command.readRooms(t.Context(), bucket, ids) {
		if held := len(bucket.folders) - printed; held > 2 || room.Room != ids[printed].String() {
			t.Fatalf("got room %s in place %d, with %d rooms in memory", room.Room, printed, held)
		}
		printed++
	}
	if printed != len(ids) {
		t.Errorf("got %d of %d rooms", printed, len(ids))
	}
}

func TestStreamedRoomsAreTheSameJSONAsAWholeList(t *testing.T) {
	t.Parallel()
	rooms := []storedRoom{
		{Room: "1", Alarm: new(storedAlarm), Content: new("<a>\n\u202e")}, {Room: "2", ContentBase64: []byte{0}}, {Room: "3", Error: "damaged"},
	}
	for _, list := range []storedRoomList{{Rooms: rooms[:0]}, {Rooms: rooms[:1]}, {Rooms: rooms, Next: "3"}} {
		var got, want strings.Builder
		_, err := streamRoomsAsJSON(&got, slices.Values(list.Rooms), list.Next)
		testenv.Check(t, err)
		testenv.Check(t, printJSON(&want, list))
		if got.String() != want.String() {
			t.Errorf("got:\n%s\nwant:\n%s", &got, &want)
		}
	}
}

func TestMissingStoreIsReportedInJSON(t *testing.T) {
	expectMatch(t, runStore(t, exitFailed, t.TempDir(), "list", "--json"), `^\{\s*"missing": true\s*\}\ntrunkline: .*neither rooms`)
}
