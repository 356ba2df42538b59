package commit

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

const roundTrip = 280 * time.Millisecond

// distantPeeker takes a round trip for each call.
type distantPeeker struct{ watchedBucket }

func (d distantPeeker) CreateAndPeek(ctx context.Context, folder, name string, data []byte, other string) ([]byte, error) {
	if err := d.Create(ctx, folder, name, data); err != nil {
		return nil, err
	}
	peeked, _ := d.bucket.Read(ctx, folder, other)
	return peeked, nil
}

// distantWriters returns a function that makes a writer of one room in a distant store.
func distantWriters(t *testing.T) func(wire.Epoch) *roomWriter {
	monitor := NewStoreMonitor(distantPeeker{watchedBucket{new(membucket.Bucket), func(ctx context.Context, _ callKind, call func(context.Context) error) error {
		time.Sleep(roundTrip)
		return call(ctx)
	}}}, slog.New(slog.DiscardHandler))
	_, err := monitor.Check(t.Context())
	testenv.Check(t, err)
	cleaners := new(sync.WaitGroup)
	t.Cleanup(cleaners.Wait)
	return func(epoch wire.Epoch) *roomWriter {
		return &roomWriter{bucket: monitor, cleaner: cleaner{Bucket: monitor, wg: cleaners}, id: 5, epoch: epoch}
	}
}

func TestRoundTripsToADistantStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newWriter := distantWriters(t)
		first, second := newWriter(1), newWriter(2)
		state := store.State{Name: "Lobby", Content: []byte("content")}
		var loaded store.State
		expect := func(what string, want time.Duration, step func() error) {
			start := time.Now()
			testenv.Check(t, step())
			if got := time.Since(start) / roundTrip; got != want {
				t.Errorf("%s took %d round trips, want %d", what, got, want)
			}
		}
		expect("loading a new room", 1, func() (err error) { _, err = first.open(t.Context()); return err })
		expect("its first commit", 4, func() error { return first.commit(state) })
		for range 3 {
			expect("a later commit", 1, func() error { return first.commit(state) })
		}
		expect("loading a stored room", 4, func() (err error) { loaded, err = second.open(t.Context()); return err })
		if loaded.Name != "Lobby" || string(loaded.Content) != "content" {
			t.Errorf("the room has %+v", loaded)
		}
		if err := first.commit(state); !errors.Is(err, store.ErrFenced) {
			t.Errorf("the stale commit returned %v", err)
		}
	})
}

// The first commit relies on the empty listing of the load, although the first number may have been used and freed since.
func TestFirstCommitFindsARoomThatWasStoredMeanwhile(t *testing.T) {
	for laterOpens := range 3 {
		synctest.Test(t, func(t *testing.T) {
			newWriter := distantWriters(t)
			late := newWriter(2)
			_, err := late.open(t.Context())
			testenv.Check(t, err)
			testenv.Check(t, newWriter(1).commit(store.State{Content: []byte("kept")}))
			for range laterOpens {
				_, err := newWriter(1).open(t.Context())
				testenv.Check(t, err)
			}
			time.Sleep(time.Minute) // for the deletions
			if err := late.commit(store.State{Content: []byte("lost")}); !errors.Is(err, store.ErrFenced) {
				t.Errorf("the commit returned %v", err)
			}
			if state, err := newWriter(3).open(t.Context()); err != nil || string(state.Content) != "kept" {
				t.Errorf("the room has %q (error %v)", state.Content, err)
			}
		})
	}
}
