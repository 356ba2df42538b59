package commit

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/storemarks"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// load opens a room that the store lacks.
func (c *fakeCluster) load(ctx context.Context) error {
	monitor := c.backend.monitor
	writer := &roomWriter{bucket: monitor, cleaner: cleaner{Bucket: monitor, wg: new(sync.WaitGroup)}, id: 5, epoch: 1}
	_, err := writer.open(ctx)
	return err
}

// Proves rule 39.7.
func TestNoRoomLoadsFromAStoreThatHasGoneBack(t *testing.T) {
	for _, name := range []string{"own raise", "own raise before level 8", "another backend's raise"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, copied, cluster := t.TempDir(), t.TempDir(), newFakeCluster(1, 1)
				cluster.keepsNoGeneration = name == "own raise before level 8"
				cluster.runBackend(t, store.Dir(dir), wire.StoreOutdated, func() {
					testenv.Check(t, os.CopyFS(copied, os.DirFS(dir)))
					if name == "another backend's raise" {
						mark := storemarks.Mark{Generation: 2, Owner: storemarks.OwnerOf(cluster.terms)}
						testenv.Check(t, mark.Write(t.Context(), store.Dir(dir)))
						cluster.mu.Lock()
						cluster.terms.Generation = mark.Generation
						cluster.mu.Unlock()
						testenv.Check(t, cluster.load(t.Context()))
					} else {
						cluster.commitAndWait(t)
					}

					testenv.Check(t, os.RemoveAll(dir))
					testenv.Check(t, os.CopyFS(dir, os.DirFS(copied)))
					loading, cancel := context.WithTimeout(t.Context(), time.Second) // its other calls may already be held
					defer cancel()
					if err := cluster.load(loading); !errors.Is(err, errRewound) && !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("the load returned %v", err)
					}
					synctest.Wait()
				})
			})
		})
	}
}

// slowListings is a store in which each listing takes a round trip.
type slowListings struct {
	store.Dir
	ofMarks   atomic.Int64 // counts the listings of the marks
	failsNext atomic.Bool  // the next of them fails
	hangsNext atomic.Bool  // the next of them waits until it is cancelled
}

var errListing = errors.New("connection reset")

func (s *slowListings) List(ctx context.Context, folder string) ([]string, error) {
	if folder == storeFolder {
		s.ofMarks.Add(1)
		if s.failsNext.Swap(false) {
			return nil, errListing
		}
		if s.hangsNext.Swap(false) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
	}
	time.Sleep(roundTrip)
	return s.Dir.List(ctx, folder)
}

func TestConcurrentLoadsShareAListingOfTheMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, cluster := &slowListings{Dir: store.Dir(t.TempDir())}, newFakeCluster(1, 1)
		cluster.runBackend(t, bucket, wire.StoreSound, func() {
			bucket.ofMarks.Store(0)
			start := time.Now()
			var loads sync.WaitGroup
			for range 3 {
				loads.Go(func() {
					if err := cluster.load(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			loads.Wait()
			if took, listings := time.Since(start), bucket.ofMarks.Load(); took != roundTrip || listings != 1 {
				t.Errorf("the loads took %v and %d listings, want %v and 1", took, listings, roundTrip)
			}
		})
	})
}

func TestTroubledListingOfTheMarksMakesNoStoreOutdated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, cluster := &slowListings{Dir: store.Dir(t.TempDir())}, newFakeCluster(1, 1)
		cluster.runBackend(t, bucket, wire.StoreSound, func() {
			bucket.failsNext.Store(true)
			if err := cluster.load(t.Context()); !errors.Is(err, errListing) {
				t.Errorf("the load returned %v", err)
			}

			// A later load outlives a listing that is cancelled, and does not wait for one that has hung for long.
			for _, delay := range []time.Duration{shareListingTime / 2, shareListingTime} {
				bucket.hangsNext.Store(true)
				hanging, cancel := context.WithTimeout(t.Context(), delay*3/2)
				go func() { _ = cluster.load(hanging) }()
				time.Sleep(delay)
				testenv.Check(t, cluster.load(t.Context()))
				if hasWaited := hanging.Err() != nil; hasWaited != (delay < shareListingTime) {
					t.Errorf("a load that began %v after the listing has waited for it: %v", delay, hasWaited)
				}
				cancel()
			}

			testenv.Check(t, bucket.Delete(t.Context(), storeFolder, "cluster-0000000001"))
			testenv.Check(t, cluster.load(t.Context()))
		})
	})
}
