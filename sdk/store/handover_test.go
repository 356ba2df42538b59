package store

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

var errTimeout = errors.New("timeout")

// pausing pauses before each operation. One Create in ten times out, before or after it has written the file.
type pausing struct {
	Bucket
	random *rand.Rand
	pause  func()
}

func (p pausing) Create(ctx context.Context, folder, name string, data []byte) error {
	p.pause()
	switch p.random.IntN(20) {
	case 0:
		_ = p.Bucket.Create(ctx, folder, name, data)
		return errTimeout
	case 1:
		return errTimeout
	}
	return p.Bucket.Create(ctx, folder, name, data)
}

func (p pausing) Read(ctx context.Context, folder, name string) ([]byte, error) {
	p.pause()
	return p.Bucket.Read(ctx, folder, name)
}

func (p pausing) List(ctx context.Context, folder string) ([]string, error) {
	p.pause()
	return p.Bucket.List(ctx, folder)
}

func (p pausing) Delete(ctx context.Context, folder, name string) error {
	p.pause()
	return p.Bucket.Delete(ctx, folder, name)
}

// lagging deletes later and in order, like the SDKs. One deletion in ten times out, before or after its effect, and is repeated.
type lagging struct {
	Bucket
	storage  Bucket // the same files without pauses
	random   *rand.Rand
	folder   string
	obsolete []string // oldest first
}

func (l *lagging) Delete(_ context.Context, folder, name string) error {
	l.folder = folder
	l.obsolete = append(l.obsolete, name)
	return nil
}

// deleteOldest is one step of the deletions.
func (l *lagging) deleteOldest(t *testing.T) {
	outcome := l.random.IntN(20)
	if len(l.obsolete) == 0 || outcome == 0 {
		return
	}
	if err := l.storage.Delete(t.Context(), l.folder, l.obsolete[0]); err != nil {
		t.Fatal(err)
	}
	if outcome > 1 {
		l.obsolete = l.obsolete[1:]
	}
}

// race is the history of one room. Each backend appends bytes to the content that it has loaded.
type race struct {
	t         *testing.T
	bucket    Bucket
	random    *rand.Rand
	room      wire.RoomID
	lags      bool       // most backends delete in the background
	opened    wire.Epoch // highest epoch of a successful Open
	confirmed [][]byte   // the contents of successful commits
	opens     int
	fenced    int
	cleaners  []*lagging // they outlive their backends
}

func (r *race) backend(id byte, epoch wire.Epoch) iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		before := r.opened
		var bucket Bucket = pausing{r.bucket, r.random, func() { yield(struct{}{}) }}
		if r.lags && r.random.IntN(4) > 0 { // older SDKs delete at once
			cleaner := &lagging{Bucket: bucket, storage: r.bucket, random: r.random}
			r.cleaners = append(r.cleaners, cleaner)
			bucket = Checked{cleaner}
		}
		w, state, err := Open(r.t.Context(), bucket, r.room, epoch)
		if err != nil {
			if !errors.Is(err, ErrFenced) && !errors.Is(err, errTimeout) {
				r.t.Errorf("open: %v", err)
			}
			return
		}
		if epoch < before {
			r.t.Errorf("room %v: epoch %d opened after epoch %d", r.room, epoch, before)
		}
		r.opened, r.opens = max(r.opened, epoch), r.opens+1
		content := state.Content
		for range r.random.IntN(8) {
			content = append(slices.Clone(content), id)
			stale := r.opened > epoch
			switch err := w.Commit(r.t.Context(), State{Content: content}); {
			case err == nil && stale:
				r.t.Errorf("room %v: epoch %d committed after epoch %d had opened", r.room, epoch, r.opened)
			case err == nil:
				r.confirmed = append(r.confirmed, content)
			case errors.Is(err, ErrFenced):
				r.fenced++
			}
		}
	}
}

// clean lets a random backend make some of its lagging deletions.
func (r *race) clean() {
	if len(r.cleaners) == 0 {
		return
	}
	cleaner := r.cleaners[r.random.IntN(len(r.cleaners))]
	for range r.random.IntN(4) {
		cleaner.deleteOldest(r.t)
	}
}

// run interleaves eight backends, of which up to three run at once. Some of them share an epoch.
func (r *race) run() {
	var running []func() (struct{}, bool)
	epoch := wire.Epoch(1)
	for id := byte(0); id < 8 || len(running) > 0; {
		if id < 8 && len(running) < 3 {
			epoch += wire.Epoch(min(r.random.IntN(5), 1))
			step, _ := iter.Pull(r.backend(id, epoch))
			running, id = append(running, step), id+1
		}
		r.clean()
		i := r.random.IntN(len(running))
		for range 1 + r.random.IntN(1<<r.random.IntN(6)) {
			if _, ok := running[i](); !ok {
				running = slices.Delete(running, i, i+1)
				break
			}
		}
	}
	_, final, err := Open(r.t.Context(), r.bucket, r.room, epoch)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, content := range r.confirmed {
		if !bytes.HasPrefix(final.Content, content) {
			r.t.Fatalf("room %v: the commit %v is missing from %v", r.room, content, final.Content)
		}
	}
}

func handOver(t *testing.T, count int, newBucket func() Bucket) {
	runRaces(t, count, false, newBucket)
}

func runRaces(t *testing.T, count int, lags bool, newBucket func() Bucket) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 1))
	var opens, commits, fenced int
	for room := wire.RoomID(0); opens < count && !t.Failed(); room++ {
		r := race{t: t, bucket: newBucket(), random: random, room: room, lags: lags}
		r.run()
		opens, commits, fenced = opens+max(r.opens-1, 0), commits+len(r.confirmed), fenced+r.fenced
	}
	t.Logf("%d hand-overs, %d commits, %d fenced commits", opens, commits, fenced)
	if commits < count || fenced < count/10 {
		t.Error("the backends raced too little")
	}
}

// Rule 26.1: A backend that has lost a room never overwrites its successor. Its commits fail once the successor has opened the
// room, even after a pause of any length.
func TestNoStaleCommitInADirectory(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "store")
	handOver(t, testenv.Scale(200, 100_000), func() Bucket {
		if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
			t.Fatal(err)
		}
		return Dir(dir)
	})
}
