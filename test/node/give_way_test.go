//go:build e2e

package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// brokenDir passes each write to fault first, while broken is set.
type brokenDir struct {
	store.Dir
	broken atomic.Bool
	fault  func(folder string) error
}

func (d *brokenDir) Create(ctx context.Context, folder, name string, data []byte) error {
	if d.broken.Load() {
		if err := d.fault(folder); err != nil {
			return err
		}
	}
	return d.Dir.Create(ctx, folder, name, data)
}

// startAppending starts a backend that appends each message to its room, and replies with its name and the content.
func startAppending(t *testing.T, a harness.App, n *harness.Node, name string, bucket store.Bucket) *sdk.Backend {
	var attached eventlog.Log[string]
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{n.Tunnel}, Plain: true, Secret: sdk.Secret(a.Secret), BackendName: name, Store: bucket, OnAttached: attached.Add,
	}, sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, _ []byte) error { r.Data = string(r.Saved()); return nil },
		Message: func(r *sdk.Room, from *sdk.Session, data []byte) {
			r.Data = r.Data.(string) + string(data)
			_ = from.Send(fmt.Append(nil, name, " ", r.Data))
		},
		Save: func(r *sdk.Room) ([]byte, error) { return []byte(r.Data.(string)), nil },
	})
	harness.Check(t, err)
	harness.Go(t, func(ctx context.Context) { _ = backend.Run(ctx) })
	harness.WaitNext(t, "the backend to attach", &attached)
	return backend
}

// Proves rule 38.1.
func TestBackendWithABrokenStoreGivesWay(t *testing.T) {
	t.Parallel()
	errFull := errors.New("disk full")
	for name, c := range map[string]struct {
		fault      func(folder string, repaired <-chan struct{}) error
		onlyOfRoom bool
	}{
		"writes fail": {fault: func(string, <-chan struct{}) error { return errFull }},
		"writes hang": {fault: func(_ string, repaired <-chan struct{}) error { <-repaired; return nil }},
		"one room's writes fail": {onlyOfRoom: true, fault: func(folder string, _ <-chan struct{}) error {
			if folder == "room-5" {
				return errFull
			}
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				nodes, a, dir := harness.NewCluster(t, 2, harness.NewDev).Start(), harness.NewApp("give-way"), store.Dir(harness.MemoryDir(t))
				repaired := make(chan struct{})
				bucket := &brokenDir{Dir: dir, fault: func(folder string) error { return c.fault(folder, repaired) }}
				repair := sync.OnceFunc(func() { bucket.broken.Store(false); close(repaired) })
				defer repair()
				startAppending(t, a, nodes[0], "first", bucket)
				createRooms(t, nodes[0], a, 1) // this room has no clients
				client := a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + nodes[1].Client}, Room: "5", Token: a.IssueToken(t, nodes[0], "ann")})
				client.SendText(t, "a")
				harness.Check(t, client.Flush(harness.Context(t)))
				second := startAppending(t, a, nodes[1], "second", dir)

				bucket.broken.Store(true)
				client.SendText(t, "b")
				for _, want := range []string{"first a", "first ab", "second ab"} {
					client.Expect(t, want)
				}
				if connects := len(client.Connects.All()); connects != 1 {
					t.Errorf("the client has connected %d times", connects)
				}
				health := func() string { return nodes[0].Backends(a)["first"].Health }
				if !c.onlyOfRoom {
					harness.WaitFor(t, "the empty room to move", func() bool { return second.Rooms() == 2 && health() == "failed" })
					repair()
					harness.WaitFor(t, "the backend to recover", func() bool { return health() == "" })
				} else if health() != "" || second.Rooms() != 1 {
					t.Errorf("the backend's health is %q, and %d rooms have moved", health(), second.Rooms())
				}
			})
		})
	}
}
