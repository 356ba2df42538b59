//go:build e2e

package node

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// outage is one backend's path to the store. While it is down, calls hang or fail.
type outage struct {
	hangs bool
	until atomic.Pointer[time.Time]
}

func (o *outage) begin(length time.Duration) { o.until.Store(new(time.Now().Add(length))) }

func (o *outage) wrap(t *testing.T, dir store.Dir) store.Bucket {
	return brokenLists{hookedDir{dir, func(string, string) error {
		until := o.until.Load()
		if until == nil || time.Now().After(*until) {
			return nil
		}
		if !o.hangs {
			return errors.New("connection refused")
		}
		select {
		case <-time.After(time.Until(*until)):
		case <-t.Context().Done():
		}
		return nil
	}}}
}

// twoSites has a match on the backend "far". The backend "near" is on another node, and has no room unless it is busy.
type twoSites struct {
	far, near           *tickingBackend
	farStore, nearStore outage
	player              *harness.Client
}

func startTwoSites(t *testing.T, hangs, nearIsBusy bool) *twoSites {
	nodes, a := harness.NewCluster(t, 2, harness.NewDev).Start(), harness.NewApp(t.Name())
	dir := store.Dir(harness.MemoryDir(t))
	s := &twoSites{farStore: outage{hangs: hangs}, nearStore: outage{hangs: hangs}}
	s.far = startTicking(t, a, nodes[0], sdk.BackendConfig{BackendName: "far", Store: s.farStore.wrap(t, dir)})
	s.player = joinTicking(t, a, nodes[0], 1)[0]
	s.near = startTicking(t, a, nodes[1], sdk.BackendConfig{BackendName: "near", Store: s.nearStore.wrap(t, dir)})
	time.Sleep(2 * time.Second) // fake time, in which the loads are reported
	if nearIsBusy {
		other := a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + nodes[1].Client}, Room: "2", Token: a.IssueToken(t, nodes[1], "bob")})
		awaitTickOf(t, other, "near")
	}
	time.Sleep(3 * time.Second) // fake time, in which the rooms commit
	return s
}

// Rule 38.15: An outage of the store for all backends neither stops a game loop nor moves a room, even if some backends recover later.
func TestMatchOutlastsADatabaseFailover(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hangs, nearIsBusy bool
		near, far         time.Duration
	}{
		"the primary vanishes":           {true, true, 45 * time.Second, 57 * time.Second},
		"the other backend is idle":      {true, false, 30 * time.Second, 45 * time.Second},
		"connections are refused":        {false, false, 30 * time.Second, 45 * time.Second},
		"a short hang":                   {true, false, 9 * time.Second, 15 * time.Second},
		"a switchover":                   {false, false, 3 * time.Second, 12 * time.Second},
		"a switchover that near ignores": {false, false, 0, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				s := startTwoSites(t, c.hangs, c.nearIsBusy)
				loads := s.far.loads.Load() + s.near.loads.Load()
				s.farStore.begin(c.far)
				s.nearStore.begin(c.near)

				for start := time.Now(); time.Since(start) < c.far+40*time.Second; {
					before := len(s.player.Messages.All())
					time.Sleep(time.Second) // each second must have ticks
					if s.far.loads.Load()+s.near.loads.Load() != loads {
						t.Fatalf("a room has moved after %v", time.Since(start))
					}
					if ticks := len(s.player.Messages.All()) - before; ticks < 5 {
						t.Fatalf("after %v, the match has %d ticks a second", time.Since(start), ticks)
					}
				}
			})
		})
	}
}

// Proves rule 38.15.
func TestMatchLeavesABackendThatAloneLacksTheStore(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hangs        bool
		near, within time.Duration
	}{
		"its calls hang":                 {true, 0, 10 * time.Second},
		"its calls fail":                 {false, 0, 10 * time.Second},
		"it never finds the new primary": {true, 30 * time.Second, 65 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				s := startTwoSites(t, c.hangs, false)
				s.farStore.begin(time.Hour)
				s.nearStore.begin(c.near)
				time.Sleep(c.within) // the time within which the room must move
				if s.near.loads.Load() != 1 {
					t.Fatalf("the match has not moved within %v", c.within)
				}
				awaitTickOf(t, s.player, "near")
			})
		})
	}
}
