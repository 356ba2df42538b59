package commit

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// pooled delays each call, and lets only a few run at a time. A call fails when it has waited for storeTimeout.
func pooled(t *testing.T, connections int, latency time.Duration) func(call, folder string) error {
	pool := make(chan struct{}, connections)
	return func(string, string) error {
		select {
		case pool <- struct{}{}:
		case <-time.After(storeTimeout):
			return context.DeadlineExceeded
		case <-t.Context().Done():
			return nil
		}
		defer func() { <-pool }()
		select {
		case <-time.After(latency):
		case <-t.Context().Done():
		}
		return nil
	}
}

// commitFor makes the calls of rooms that commit all the time, and returns the number of their commits.
func commitFor(ctx context.Context, bucket watchedBucket, rooms int, d time.Duration) int64 {
	var commits atomic.Int64
	var running sync.WaitGroup
	end := time.Now().Add(d)
	for i := range rooms {
		running.Go(func() {
			for folder := fmt.Sprint("room-", i); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				if bucket.Create(ctx, folder, "1", nil) != nil {
					continue
				}
				if _, err := bucket.Read(ctx, folder, "1"); err == nil {
					commits.Add(1)
				}
			}
		})
	}
	running.Wait()
	return commits.Load()
}

// Rule 38.8: A slow store has not failed, and reads hide no failing writes.
func TestSlowStoreIsHealthy(t *testing.T) {
	for _, c := range []struct {
		rooms, connections int
		latency            time.Duration
	}{
		{50, 10, 500 * time.Millisecond},
		{90, 2, 200 * time.Millisecond},
		{300, 10, 500 * time.Millisecond}, // the queue is longer than storeTimeout
		{1, 10, 3 * time.Second},
		{20, 10, 5 * time.Second},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, bucket := startMonitor(t)
				bucket.fault.Store(new(pooled(t, c.connections, c.latency)))
				got := commitFor(t.Context(), m.watchedBucket, c.rooms, 3*time.Minute)
				if n := m.health.failures(); n != 0 {
					t.Errorf("%d checks have failed", n)
				}

				unchecked := new(faultyBucket)
				unchecked.fault.Store(new(pooled(t, c.connections, c.latency)))
				direct := func(ctx context.Context, _ callKind, call func(context.Context) error) error { return call(ctx) }
				if want := commitFor(t.Context(), watchedBucket{unchecked, direct}, c.rooms, 3*time.Minute); got < want*9/10 {
					t.Errorf("the rooms have made %d commits, and %d without checks", got, want)
				}
			})
		})
	}
}

// Proves rule 38.8.
func TestReadsThatSucceedDoNotHideFailingWrites(t *testing.T) {
	for name, fail := range map[string]func(*testing.T) error{
		"refused": func(*testing.T) error { return syscall.EROFS },
		"hung":    func(t *testing.T) error { <-t.Context().Done(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, bucket := startMonitor(t)
				delay := pooled(t, 100, 20*time.Millisecond)
				bucket.fault.Store(new(func(call, folder string) error {
					if call == "create" {
						return errors.Join(delay(call, folder), fail(t))
					}
					return delay(call, folder)
				}))
				go func() { _ = m.Create(t.Context(), "room-1", "1", nil) }()
				for start := time.Now(); m.Health() != Failed; {
					if _, err := m.Read(t.Context(), "room-2", "1"); err != nil || time.Since(start) > 9*time.Second {
						t.Fatalf("the backend has not failed in time (error %v)", err)
					}
				}
			})
		})
	}
}

// A pool that waits for a connection, or a client that retries, takes seconds to return an error.
//
// Proves rule 38.1.
func TestSlowErrorsFailTheStoreInTime(t *testing.T) {
	for _, delay := range []time.Duration{900 * time.Millisecond, 3 * time.Second, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			m, bucket := startMonitor(t)
			time.Sleep(100 * time.Millisecond)
			if _, err := m.Read(t.Context(), "room-1", "1"); err != nil {
				t.Fatal(err)
			}
			wait := pooled(t, 100, delay)
			bucket.fault.Store(new(func(call, folder string) error { return errors.Join(wait(call, folder), syscall.ETIMEDOUT) }))
			time.Sleep(8500 * time.Millisecond)
			if m.Health() != Failed {
				t.Errorf("with errors after %v, the backend fails too late to move within 10s", delay)
			}
		})
	}
}

// Rule 38.9: A backend without rooms lets its store sleep, but is no way out of a store that fails for all.
func TestBackendWithoutRoomsLetsItsStoreSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rooms, calls atomic.Int64
		rooms.Store(1)
		m, bucket := startMonitorWith(t, func() int { return int(rooms.Load()) })
		bucket.fault.Store(new(func(string, string) error { calls.Add(1); return nil }))
		expectCalls := func(during time.Duration, want int64) {
			t.Helper()
			time.Sleep(during)
			if got := calls.Swap(0); got != want {
				t.Errorf("the store has had %d calls in %v, want %d", got, during, want)
			}
		}
		expectCalls(5500*time.Millisecond, 5)
		rooms.Store(0)
		expectCalls(time.Hour, 0)
		m.ProbeWrites(t.Context())
		expectCalls(time.Hour, 5) // the store's ID, and two files that are created and deleted

		awake := time.Now().Add(5 * time.Second)
		bucket.fault.Store(new(func(string, string) error { time.Sleep(time.Until(awake)); return nil }))
		rooms.Store(1)
		if err := m.confirmID(t.Context(), 2); err != nil || m.health.failures() != 0 {
			t.Errorf("a database that wakes up has failed %d checks (error %v)", m.health.failures(), err)
		}
	})
}

// Proves rule 38.9.
func TestSpareDoesNotLookHealthyWhileItsStoreHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, bucket := startMonitorWith(t, func() int { return 0 })
		bucket.fault.Store(new(func(string, string) error { <-t.Context().Done(); return nil }))
		time.Sleep(time.Minute + time.Millisecond)
		go m.ProbeWrites(t.Context())
		time.Sleep(checkInterval + hangAfter + time.Millisecond)
		for range 20 {
			if m.Health() == Healthy {
				t.Fatal("the backend is healthy")
			}
			time.Sleep(time.Second)
		}
	})
}

// Proves rule 38.8.
func TestRoomOpensOnAStoreThatNeedsSecondsForEachCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newIdentityFixture(t)
		s.commit(2, 1)
		watch := s.monitor.watch
		s.monitor.watch = func(ctx context.Context, kind callKind, call func(context.Context) error) error {
			return watch(ctx, kind, func(ctx context.Context) error {
				time.Sleep(4 * time.Second)
				return errors.Join(ctx.Err(), call(ctx))
			})
		}
		s.commit(2, 2)
		s.commit(3, 2)
	})
}
