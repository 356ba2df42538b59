package store

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The JavaScript SDK's tests read testdata/folders.json too.
func TestGoldenFoldersOpenUnlessTheirStateIsLost(t *testing.T) {
	var folders []struct {
		What  string
		Files map[string]string
		Lost  bool
	}
	text, err := os.ReadFile("testdata/folders.json")
	testenv.Check(t, errors.Join(err, json.Unmarshal(text, &folders)))
	records := map[string]record{
		"seal": {kind: kindSeal, epoch: 7}, "seal of 2": {kind: kindSeal, epoch: 7, previous: 2}, "state": {kind: kindState, epoch: 7, state: sample},
		"tombstone": {kind: kindSeal, epoch: 7, state: State{Content: []byte(tombstoneContent)}},
	}

	for _, folder := range folders {
		t.Run(folder.What, func(t *testing.T) {
			ctx, bucket := t.Context(), new(membucket.Bucket)
			for name, kind := range folder.Files {
				data := []byte("match")
				if kind != "" {
					data = records[kind].encode()
				}
				overwrite(t, bucket, name, data)
			}
			before := filesOf(t, bucket)
			_, readErr := ReadRoom(ctx, bucket, testRoom.String())
			_, copyErr := ReadSnapshot(ctx, bucket, testRoom)
			if errors.Is(readErr, ErrStateLost) != folder.Lost || errors.Is(copyErr, ErrStateLost) != folder.Lost {
				t.Errorf("the reads returned %v and %v", readErr, copyErr)
			}
			if !folder.Lost {
				if DiscardLost(ctx, bucket, testRoom.String()) == nil || !maps.Equal(filesOf(t, bucket), before) {
					t.Error("a healthy room was discarded")
				}
				open(t, bucket, 8)
				return
			}

			_, _, err := Open(ctx, bucket, testRoom, 8)
			expectError(t, err, "trunkline store discard "+testRoom.String())
			if exists, _ := Exists(ctx, bucket, testRoom); !exists || !maps.Equal(filesOf(t, bucket), before) {
				t.Error("the room passes for a new one, or Open has changed it")
			}
			testenv.Check(t, DiscardLost(ctx, bucket, testRoom.String()))
			if _, state := open(t, bucket, 8); !reflect.DeepEqual(state, State{}) || len(filesOf(t, bucket)) != 1 {
				t.Errorf("the discarded room has %+v in %q", state, filesOf(t, bucket))
			}
		})
	}
}

// observed calls a function after each change of a file.
type observed struct {
	Bucket
	after func()
}

func (o observed) Create(ctx context.Context, folder, name string, data []byte) error {
	defer o.after()
	return o.Bucket.Create(ctx, folder, name, data)
}

func (o observed) Delete(ctx context.Context, folder, name string) error {
	defer o.after()
	return o.Bucket.Delete(ctx, folder, name)
}

// A tool such as rsync lists a folder at one step, and copies those of the files that still exist at a later step. If both steps are the
// same, the copy is what a crash leaves.
func TestFileLevelCopyNeverStartsASavedRoomEmpty(t *testing.T) {
	type step struct {
		files   map[string]string
		savedIn int // the life of the room whose first commit has returned, or 0
	}
	for _, name := range []string{"", "match"} {
		live, savedIn := new(membucket.Bucket), 0
		var steps []step
		bucket := observed{live, func() { steps = append(steps, step{filesOf(t, live), savedIn}) }}
		for life := 1; life <= 2; life++ {
			var w *Writer
			for range 3 {
				w, _ = open(t, bucket, 1)
				for range 3 {
					testenv.Check(t, w.Commit(t.Context(), State{Name: name, Content: []byte("saved")}))
					savedIn = life
					bucket.after()
				}
			}
			savedIn = 0
			testenv.Check(t, w.Delete(t.Context()))
		}

		for i, listed := range steps {
			for j, read := range steps[i:] {
				copied := new(membucket.Bucket)
				for file := range listed.files {
					if data, exists := read.files[file]; exists {
						overwrite(t, copied, file, []byte(data))
					}
				}
				_, state, err := Open(t.Context(), copied, testRoom, 2)
				mustBeSaved := listed.savedIn > 0 && listed.savedIn == read.savedIn
				if err == nil && mustBeSaved && state.Content == nil || err != nil && (j == 0 || !errors.Is(err, ErrStateLost)) {
					t.Fatalf("steps %d and %d leave %q: got %+v, %v", i, i+j, slices.Sorted(maps.Keys(filesOf(t, copied))), state, err)
				}
			}
		}
	}
}

func TestRoomOfAnOlderReleaseGetsAMarkerAtItsNextCommit(t *testing.T) {
	bucket := new(membucket.Bucket)
	overwrite(t, bucket, recordName(2), record{kind: kindState, epoch: 1, previous: 0, state: sample}.encode())
	w, _ := open(t, bucket, 2)
	testenv.Check(t, w.Commit(t.Context(), sample))
	if data, exists := filesOf(t, bucket)["saved-0000000000000004"]; !exists || data != "" {
		t.Errorf("the folder has %q", filesOf(t, bucket))
	}
}
