package commit

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// faultyBucket has only the store's ID. Its fault decides the result of each call.
type faultyBucket struct {
	fault  atomic.Pointer[func(call, folder string) error]
	writes atomic.Int64
}

func (b *faultyBucket) result(call, folder string) error {
	if fault := b.fault.Load(); fault != nil {
		return (*fault)(call, folder)
	}
	return nil
}

func (b *faultyBucket) Create(_ context.Context, folder, _ string, _ []byte) error {
	b.writes.Add(1)
	return b.result("create", folder)
}

func (b *faultyBucket) Read(_ context.Context, folder, _ string) ([]byte, error) {
	if err := b.result("read", folder); err != nil {
		return nil, err
	}
	return []byte("00000007\n"), nil
}

func (b *faultyBucket) List(_ context.Context, folder string) ([]string, error) {
	return nil, b.result("list", folder)
}

func (b *faultyBucket) Delete(_ context.Context, folder, _ string) error {
	return b.result("delete", folder)
}

func startMonitor(t *testing.T) (*StoreMonitor, *faultyBucket) {
	return startMonitorWith(t, func() int { return 1 })
}

func startMonitorWith(t *testing.T, rooms func() int) (*StoreMonitor, *faultyBucket) {
	bucket := new(faultyBucket)
	m := NewStoreMonitor(bucket, slog.New(slog.DiscardHandler))
	m.identity.id = 7
	go m.Run(t.Context(), rooms)
	return m, bucket
}

// nextHealth waits until the health differs from before. The caller names that health, because the change may already have happened.
func nextHealth(t *testing.T, m *StoreMonitor, before, want Health) {
	t.Helper()
	for end := time.Now().Add(time.Minute); m.Health() == before && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
		synctest.Wait() // a check that is due now must end before the test changes the store
	}
	if got := m.Health(); got != want {
		t.Fatalf("the health is %q, want %q", wire.HealthOf(uint32(got)), wire.HealthOf(uint32(want)))
	}
}

// Rule 38.1: A backend reports a store that fails or hangs, but not one room's problem.
func TestHealthFollowsTheStore(t *testing.T) {
	hang := func(t *testing.T) error { <-t.Context().Done(); return nil }
	for name, c := range map[string]struct {
		onlyWrites bool
		fail       func(*testing.T) error
	}{
		"expired credentials": {false, func(*testing.T) error { return errors.New("403") }},
		"lost mount":          {false, func(*testing.T) error { return fs.ErrNotExist }},
		"hung mount":          {false, hang},
		"full disk":           {true, func(*testing.T) error { return syscall.ENOSPC }},
		"hung writes":         {true, hang},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, bucket := startMonitor(t)
				if m.Health() != Healthy {
					t.Fatal("the backend is unhealthy before the fault")
				}
				bucket.fault.Store(new(func(call, _ string) error {
					if c.onlyWrites && call != "create" {
						return nil
					}
					return c.fail(t)
				}))
				start, commit := time.Now(), make(chan error, 1)
				go func() { commit <- m.Create(t.Context(), "room-1", "1", nil) }()
				nextHealth(t, m, Healthy, Degraded)
				nextHealth(t, m, Degraded, Failed)
				if took := time.Since(start); took > 8600*time.Millisecond {
					t.Errorf("the backend has failed after %v, which leaves no time to move within 10s", took)
				}
				if <-commit == nil {
					t.Error("the room's call has succeeded")
				}
				bucket.fault.Store(nil)
				nextHealth(t, m, Failed, Degraded)
				nextHealth(t, m, Degraded, Healthy)
			})
		})
	}
}

// Proves rule 38.1.
func TestOneRoomsFailureLeavesTheBackendHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, bucket := startMonitor(t)
		time.Sleep(time.Minute)
		if n := bucket.writes.Load(); n != 0 {
			t.Errorf("the checks have written %d files to a store without failures", n)
		}
		bucket.fault.Store(new(func(_, folder string) error {
			if folder == "room-1" {
				return fs.ErrPermission
			}
			return nil
		}))
		for range 100 {
			if m.Create(t.Context(), "room-1", "1", nil) == nil || m.Health() != Healthy {
				t.Fatal("the room's call has succeeded, or the backend is unhealthy")
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}
