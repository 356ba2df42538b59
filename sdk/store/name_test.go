package store

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// The Go SDK of 0.2.0 wrote room 1. Its JavaScript SDK wrote room 2, and opened it once more.
//
// Proves rule 29.2.
func TestRoomsOfVersion020OpenAndGetAName(t *testing.T) {
	dir := t.TempDir()
	testenv.Check(t, os.CopyFS(dir, os.DirFS("testdata/0.2.0")))
	_, err := Check(t.Context(), Dir(dir))
	testenv.Check(t, err)
	for _, room := range []wire.RoomID{1, 2} {
		want := sample
		for _, name := range []string{" Café №7\n", ""} {
			w, got, err := Open(t.Context(), Dir(dir), room, 8)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("room %v: got %+v, want %+v (error %v)", room, got, want, err)
			}
			want.Name = name
			testenv.Check(t, w.Commit(t.Context(), want))
		}
	}
}

// A backend of 0.2.0 rejects any other record, and ignores files whose names are not numbers.
func TestNameLeavesTheRecordsUnchanged(t *testing.T) {
	bucket, named := new(membucket.Bucket), sample
	named.Name = "private-42"
	w, _ := open(t, bucket, 1)
	testenv.Check(t, w.Commit(t.Context(), named))
	files := filesOf(t, bucket)
	if files[recordName(2)] != string(record{kind: kindState, epoch: 1, previous: 0, state: sample}.encode()) || files["name"] != named.Name {
		t.Errorf("the bucket has %q", files)
	}
}

func TestRoomKeepsItsFirstName(t *testing.T) {
	bucket := new(membucket.Bucket)
	for _, name := range []string{"private-42", "", "other"} {
		w, _ := open(t, bucket, 1)
		testenv.Check(t, w.Commit(t.Context(), State{Name: name}))
		if _, state := open(t, bucket, 1); state.Name != "private-42" {
			t.Errorf("after a commit with the name %q, the room has the name %q", name, state.Name)
		}
	}
	overwrite(t, bucket, "name", []byte{})
	if _, _, err := Open(t.Context(), bucket, testRoom, 1); err == nil || !strings.Contains(err.Error(), "name is damaged") {
		t.Errorf("got %v", err)
	}
}
