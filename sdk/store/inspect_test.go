package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// readOnly panics at a write, because its embedded Bucket is nil.
type readOnly struct {
	Bucket
	source Bucket
	before func() // runs before each call
}

func (r readOnly) Read(ctx context.Context, folder, name string) ([]byte, error) {
	r.before()
	return r.source.Read(ctx, folder, name)
}

func (r readOnly) List(ctx context.Context, folder string) ([]string, error) {
	r.before()
	return r.source.List(ctx, folder)
}

func commitRoom(t *testing.T, bucket Bucket, id wire.RoomID, epoch wire.Epoch, states ...State) *Writer {
	t.Helper()
	w, _, err := Open(t.Context(), bucket, id, epoch)
	testenv.Check(t, err)
	for _, state := range states {
		testenv.Check(t, w.Commit(t.Context(), state))
	}
	return w
}

// InspectWithBothSDKs stores a room of each kind in an empty bucket, and reads them. jsBucket is an expression for the same bucket.
func InspectWithBothSDKs(t *testing.T, bucket Bucket, jsBucket string) {
	if _, err := ListRooms(t.Context(), bucket); !errors.Is(err, ErrNoStore) {
		t.Errorf("an unused bucket gave the error %v", err)
	}
	alarm := Alarm{Time: 1_800_000_000_000, Retries: 2}
	commitRoom(t, bucket, 1, 7, sample, State{Name: "Café", Content: []byte("\xff\x00"), Alarm: alarm})
	commitRoom(t, bucket, 1, 1<<63+1)
	commitRoom(t, bucket, 2, 8)
	testenv.Check(t, commitRoom(t, bucket, 35, 9, State{Name: "Gone"}).Delete(t.Context()))
	commitRoom(t, bucket, 36, 9, State{})
	want := []Room{
		{ID: 1, Name: "Café", Epoch: 1<<63 + 1, Content: []byte("\xff\x00"), Alarm: alarm},
		{ID: 2, Epoch: 8},
		{ID: 35, Epoch: 9, Deleted: true},
		{ID: 36, Epoch: 9, Content: []byte{}},
	}
	if ids, err := ListRooms(t.Context(), bucket); !slices.Equal(ids, []wire.RoomID{1, 2, 35, 36}) {
		t.Errorf("listed %v (error %v)", ids, err)
	}
	for _, room := range want {
		if got, err := ReadRoom(t.Context(), readOnly{source: bucket, before: func() {}}, room.ID.String()); !reflect.DeepEqual(got, room) {
			t.Errorf("got %+v, want %+v (error %v)", got, room, err)
		}
	}
	if got, err := ReadRoom(t.Context(), bucket, "Café"); !reflect.DeepEqual(got, want[0]) {
		t.Errorf("got %+v by name (error %v)", got, err)
	}
	for _, missing := range []string{"3", "Gone", "01"} {
		if _, err := ReadRoom(t.Context(), bucket, missing); !errors.Is(err, ErrNoRoom) {
			t.Errorf("room %s gave the error %v", missing, err)
		}
	}
	RunJavaScript(t, fmt.Sprintf(`
		import assert from "node:assert/strict";
		import { directoryBucket, listRooms, readRoom, s3Bucket } from "../js/backend/backend.js";
		const bucket = { ...%s, create: assert.fail, delete: assert.fail };
		assert.deepEqual(await listRooms(bucket), ["1", "2", "z", "10"]);
		const alarm = { time: 1_800_000_000_000, retries: 2 };
		const first = { id: "1", name: "Café", epoch: 2n ** 63n + 1n, content: Buffer.of(255, 0), alarm, deleted: false };
		assert.deepEqual(await readRoom(bucket, "1"), first);
		assert.deepEqual(await readRoom(bucket, "Café"), first);
		assert.deepEqual(await readRoom(bucket, "2"), { id: "2", epoch: 8n, deleted: false });
		assert.deepEqual(await readRoom(bucket, "z"), { id: "z", epoch: 9n, deleted: true });
		assert.deepEqual(await readRoom(bucket, "10"), { id: "10", epoch: 9n, content: Buffer.of(), deleted: false });
		for (const missing of ["3", "Gone", "01"]) assert.equal(await readRoom(bucket, missing), undefined);
		await assert.rejects(readRoom({ ...bucket, folders: undefined }, "Café"), /has no method folders/);`, jsBucket))
}

func TestBothSDKsInspectADirectory(t *testing.T) {
	dir := t.TempDir()
	InspectWithBothSDKs(t, Dir(dir), fmt.Sprintf("directoryBucket(%q)", dir))
}

func TestS3ListsTheRoomsOfItsPrefix(t *testing.T) {
	bucket := NewFakeS3()
	prefixes := []string{"", "chess", "chess2", "/a/b/"}
	for i, prefix := range prefixes {
		bucket.Prefix = prefix
		commitRoom(t, bucket, wire.RoomID(i), 1, sample)
	}
	for i, prefix := range prefixes {
		bucket.Prefix = prefix
		if ids, err := ListRooms(t.Context(), bucket); !slices.Equal(ids, []wire.RoomID{wire.RoomID(i)}) {
			t.Errorf("the prefix %q has the rooms %v (error %v)", prefix, ids, err)
		}
	}
}

func TestRoomsOfVersion020AreReadable(t *testing.T) {
	for _, id := range []string{"1", "2"} {
		if room, err := ReadRoom(t.Context(), Dir("testdata/0.2.0"), id); string(room.Content) != "content" {
			t.Errorf("got %+v (error %v)", room, err)
		}
	}
}

func TestReadRoomNamesWhatIsWrong(t *testing.T) {
	dir := t.TempDir()
	for id := range wire.RoomID(2) {
		commitRoom(t, Dir(dir), id, 1, State{Name: "Lobby"})
		commitRoom(t, Dir(dir), id, 2)
	}
	testenv.Check(t, os.Remove(filepath.Join(dir, "room-0", recordName(2))))
	testenv.Check(t, os.Truncate(filepath.Join(dir, "room-1", recordName(2)), 40))
	for room, want := range map[string]string{"0": "a record is missing", "1": "record 2 is damaged", "Lobby": "the rooms [0 1]", "": "1 to 64"} {
		_, err := ReadRoom(t.Context(), Dir(dir), room)
		expectError(t, err, want)
	}
	_, err := ListRooms(t.Context(), new(membucket.Bucket))
	expectError(t, err, "no method Folders")
	RunJavaScript(t, fmt.Sprintf(`
		import assert from "node:assert/strict";
		import { directoryBucket, listRooms, readRoom } from "../js/backend/backend.js";
		const dir = %q;
		for (const [room, want] of [["0", /a record is missing/], ["1", /record 2 is damaged/], ["Lobby", /the rooms 0, 1/], ["", /1 to 64/]]) {
			await assert.rejects(readRoom(directoryBucket(dir), room), want);
		}
		await assert.rejects(listRooms(directoryBucket(dir + "/room-0")), /neither rooms nor/);`, dir))
}

// Rule developers.1: Reading a store writes nothing, and returns only committed content while a backend commits.
//
// With more than one commit between two calls, the newest record of a listing is gone before the reader gets it.
func TestReadRoomKeepsUpWithAFastWriter(t *testing.T) {
	for _, commitsPerCall := range []int{1, 2, 3, 50} {
		bucket, count := new(membucket.Bucket), 0
		w := commitRoom(t, bucket, 1, 1, State{Content: []byte("0")})
		room, err := ReadRoom(t.Context(), readOnly{source: bucket, before: func() {
			for range commitsPerCall {
				count++
				testenv.Check(t, w.Commit(t.Context(), State{Content: []byte(strconv.Itoa(count))}))
			}
		}}, "1")
		if got, _ := strconv.Atoi(string(room.Content)); err != nil || got < commitsPerCall {
			t.Errorf("with %d commits for each call: got %+v (error %v)", commitsPerCall, room, err)
		}
	}
}

// A fenced writer can create a record under the number that the reader has just listed.
//
// Proves rule developers.1.
func TestReadRoomSkipsTheRecordOfAFencedWriter(t *testing.T) {
	bucket, calls := new(membucket.Bucket), 0
	stale := commitRoom(t, bucket, math.MaxUint64, 1, sample)
	open(t, bucket, 2)
	room, err := ReadRoom(t.Context(), readOnly{source: bucket, before: func() {
		if calls++; calls == 2 {
			open(t, bucket, 3)
			expectError(t, stale.Commit(t.Context(), State{Content: []byte("stale")}), ErrFenced.Error())
		}
	}}, wire.RoomID(math.MaxUint64).String())
	if string(room.Content) != "content" || room.Epoch != 3 {
		t.Errorf("got %+v (error %v)", room, err)
	}
}
