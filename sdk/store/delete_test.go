package store

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 37.2.
func TestDeleteLeavesOnlyATombstone(t *testing.T) {
	dir, named := Dir(t.TempDir()), sample
	named.Name = "match"
	folder := filepath.Join(string(dir), folderName(math.MaxUint64))
	for epoch := wire.Epoch(2); epoch < 5; epoch++ {
		w, state := open(t, dir, epoch)
		if !reflect.DeepEqual(state, State{}) {
			t.Fatalf("the room starts with %+v", state)
		}
		for range 3 {
			testenv.Check(t, w.Commit(t.Context(), named))
		}
		testenv.Check(t, os.WriteFile(filepath.Join(folder, tempPrefix+"crashed"), sample.Content, 0o600))
		testenv.Check(t, w.Delete(t.Context()))
		if err := w.Commit(t.Context(), named); !errors.Is(err, errDeleted) {
			t.Errorf("a commit after Delete returned %v", err)
		}
		files, err := os.ReadDir(folder)
		if err != nil || len(files) != 1 {
			t.Fatalf("the folder has %v (error %v)", files, err)
		}
		data, err := os.ReadFile(filepath.Join(folder, files[0].Name()))
		if want := (record{kind: kindSeal, epoch: epoch, previous: 0, state: State{Content: []byte("deleted")}}).encode(); err != nil || !bytes.Equal(data, want) {
			t.Errorf("the tombstone is %x (error %v)", data, err)
		}
		if _, _, err := Open(t.Context(), dir, math.MaxUint64, epoch-1); !errors.Is(err, ErrFenced) {
			t.Errorf("an earlier epoch's Open returned %v", err)
		}
	}
}

// failingOnce fails the Delete at which left reaches zero.
type failingOnce struct {
	Bucket
	left *int
}

func (f failingOnce) Delete(ctx context.Context, folder, name string) error {
	if *f.left--; *f.left == 0 {
		return errTimeout
	}
	return f.Bucket.Delete(ctx, folder, name)
}

// Proves rule 37.2.
func TestDeleteContinuesAfterAnError(t *testing.T) {
	for failAt := 1; failAt <= 5; failAt++ {
		bucket := failingOnce{new(membucket.Bucket), new(0)}
		w, _ := open(t, bucket, 1)
		for range 2 {
			testenv.Check(t, w.Commit(t.Context(), State{Name: "match"}))
		}
		*bucket.left = failAt
		if err := w.Delete(t.Context()); !errors.Is(err, errTimeout) {
			t.Fatalf("failure %d: got %v", failAt, err)
		}
		if err := w.Delete(t.Context()); err != nil || len(filesOf(t, bucket)) != 1 {
			t.Errorf("failure %d: the bucket has %q (error %v)", failAt, filesOf(t, bucket), err)
		}
	}
}

// lives is the history of a room that backends delete and use again. A version is one byte of content, or 0 for no room.
type lives struct {
	t        *testing.T
	bucket   *membucket.Bucket
	random   *rand.Rand
	opened   wire.Epoch // highest epoch of a successful Open
	written  byte       // the last version that was handed out
	possible []byte     // the last confirmed version, and those with an unknown result that may have followed it
	deleted  int
	fenced   int
}

func (l *lives) backend(epoch wire.Epoch) iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		ctx := l.t.Context()
		w, _, err := Open(ctx, pausing{l.bucket, l.random, func() { yield(struct{}{}) }}, 1, epoch)
		if err != nil {
			if !errors.Is(err, ErrFenced) && !errors.Is(err, errTimeout) {
				l.t.Errorf("open: %v", err)
			}
			return
		}
		l.opened = max(l.opened, epoch)
		for range l.random.IntN(4) {
			l.written++
			state := State{Content: []byte{l.written}, Name: "match"}
			_ = l.write(epoch, l.written, func() error { return w.Commit(ctx, state) })
		}
		for range l.random.IntN(3) {
			if l.write(epoch, 0, func() error { return w.Delete(ctx) }) == nil {
				l.deleted++
				return
			}
		}
	}
}

func (l *lives) write(epoch wire.Epoch, version byte, write func() error) error {
	stale := l.opened > epoch
	if !stale {
		l.possible = append(l.possible, version)
	}
	err := write()
	switch {
	case err == nil && stale:
		l.t.Errorf("epoch %d wrote version %d after epoch %d had opened", epoch, version, l.opened)
	case err == nil && l.opened == epoch:
		l.possible = []byte{version}
	case errors.Is(err, ErrFenced):
		l.fenced++
	}
	return err
}

// check opens a copy of the store, as a backend would if all others crashed now.
func (l *lives) check() {
	_, state, err := Open(l.t.Context(), Checked{Bucket: l.bucket.Clone()}, 1, math.MaxUint64)
	version := append(slices.Clone(state.Content), 0)[0]
	if err != nil || !slices.Contains(l.possible, version) || (state.Name == "match") != (version != 0) {
		l.t.Fatalf("the store has version %d named %q, want one of %v (error %v)", version, state.Name, l.possible, err)
	}
}

// run interleaves six backends, of which up to three run at once, and checks the store whenever it pauses one.
func (l *lives) run() {
	var running []func() (struct{}, bool)
	for epoch := wire.Epoch(1); epoch <= 6 || len(running) > 0; l.check() {
		if epoch <= 6 && len(running) < 3 {
			step, _ := iter.Pull(l.backend(epoch))
			running, epoch = append(running, step), epoch+1
		}
		i := l.random.IntN(len(running))
		for range 1 + l.random.IntN(1<<l.random.IntN(6)) {
			if _, ok := running[i](); !ok {
				running = slices.Delete(running, i, i+1)
				break
			}
		}
	}
}

// Rule 37.2: A crash leaves the whole room or none, and a stale backend neither revives it nor deletes its successor. One
// record without the room's data stays.
func TestStaleBackendsNeitherReviveNorDeleteARoom(t *testing.T) {
	t.Parallel()
	random, count := rand.New(rand.NewPCG(testenv.Seed(t), 2)), testenv.Scale(2000, 200_000)
	var deleted, fenced int
	for i := 0; i < count && !t.Failed(); i++ {
		l := lives{t: t, bucket: new(membucket.Bucket), random: random, possible: []byte{0}}
		l.run()
		deleted, fenced = deleted+l.deleted, fenced+l.fenced
	}
	t.Logf("%d deletions, %d fenced writes", deleted, fenced)
	if deleted < count/2 || fenced < count/10 {
		t.Error("the backends raced too little")
	}
}

func TestKeysOfADeletedRoomOutlastOpenersThatCommitNothing(t *testing.T) {
	dir, keys := Dir(t.TempDir()), []Request{{Key: [16]byte{1}, Status: 201}}
	w, _ := open(t, dir, 2)
	testenv.Check(t, w.DeleteKeeping(t.Context(), keys))
	for epoch := wire.Epoch(3); epoch < 6; epoch++ {
		if _, state := open(t, dir, epoch); len(state.Requests) != 1 || state.Requests[0].Key != keys[0].Key {
			t.Fatalf("epoch %d opens the keys %+v", epoch, state.Requests)
		}
	}
}
