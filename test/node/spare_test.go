//go:build e2e

package node

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule 38.10: A room whose commits are rejected does not leave for a backend that shares the fault of the store.
func TestRoomStaysIfASpareWouldNotHelp(t *testing.T) {
	t.Parallel()
	var turns atomic.Int64
	roomOne := func(folder string) bool { return folder == "room-1" }
	all := func(string) bool { return true }
	for name, c := range map[string]struct {
		busyRejects, spareRejects func(folder string) bool // writes
		spareIsDown               bool
	}{
		"other rooms get through after rejections": {busyRejects: func(folder string) bool {
			return roomOne(folder) || folder == "room-2" && turns.Add(1)%3 == 1
		}, spareRejects: roomOne},
		"the spare cannot reach the store": {busyRejects: roomOne, spareRejects: all, spareIsDown: true},
		"the disk is full for both":        {busyRejects: all, spareRejects: all},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				node := harness.NewDev(t).Start()
				a, dir := harness.NewApp(t.Name()), store.Dir(harness.MemoryDir(t))
				var isFaulty atomic.Bool
				var rejections atomic.Int64
				defer isFaulty.Store(false)
				errRejected := errors.New("rejected")
				busy := startTicking(t, a, node, sdk.BackendConfig{BackendName: "busy", Store: hookedDir{dir, func(call, folder string) error {
					if !isFaulty.Load() || call != "create" || !c.busyRejects(folder) {
						return nil
					}
					if roomOne(folder) {
						rejections.Add(1)
					}
					return errRejected
				}}})
				clients := joinTicking(t, a, node, 2)
				spare := startTicking(t, a, node, sdk.BackendConfig{BackendName: "spare", Store: brokenLists{hookedDir{dir, func(call, folder string) error {
					if isFaulty.Load() && (c.spareIsDown || call == "create" && c.spareRejects(folder)) {
						return errRejected
					}
					return nil
				}}}})
				isFaulty.Store(true)
				expectNoMove := func() {
					if rooms := node.Backends(a)["spare"].Rooms; rooms != 0 || spare.loads.Load() != 0 || busy.loads.Load() != 2 {
						t.Fatalf("a room has left; the spare has %d", rooms)
					}
				}
				harness.WaitFor(t, "twice the rejections after which a room may leave", func() bool {
					expectNoMove()
					return rejections.Load() >= 8
				})
				isFaulty.Store(false)
				before := len(clients[0].Messages.All())
				harness.WaitFor(t, "further ticks", func() bool { return len(clients[0].Messages.All()) > before })
				expectNoMove()
			})
		})
	}
}

// brokenLists treats a listing as a read.
type brokenLists struct{ hookedDir }

func (d brokenLists) List(ctx context.Context, folder string) ([]string, error) {
	if err := d.before("read", folder); err != nil {
		return nil, err
	}
	return d.Dir.List(ctx, folder)
}
