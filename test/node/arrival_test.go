//go:build e2e

package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// The client and the command use the first node, and the target is on the second.
func TestMoveAndItsClientsWaitForTheTarget(t *testing.T) {
	t.Parallel()
	f := &movesFixture{nodes: harness.NewCluster(t, 2, harness.NewDev).Start(), app: harness.NewApp("arrival")}
	n, source, target := f.nodes[0], f.handlers(), f.handlers()
	var loaded atomic.Bool
	source.Load = func(*sdk.Room) error { return &sdk.CloseError{Code: wire.CodeInternal, Reason: "corrupt save"} }
	var reasons eventlog.Log[wire.WaitReason]
	mayLoad, allowLoad := context.WithCancel(t.Context())
	defer allowLoad()
	target.Load = func(*sdk.Room) error {
		<-mayLoad.Done()
		loaded.Store(true)
		return nil
	}
	f.app.StartBackend(t, source, n.Tunnel)
	rooms := createRooms(t, n, f.app, 2)
	f.app.StartBackend(t, target, f.nodes[1].Tunnel)
	f.nodes.WaitAll("both backends to be listed", func(n *harness.Node) bool { return len(n.Backends(f.app)) == 2 })
	ann := f.app.Connect(t, sdk.ClientConfig{
		Addrs: []string{"ws://" + n.Client}, Room: rooms[0], Token: f.app.IssueToken(t, n, "ann"),
		OnWaiting: func(reason wire.WaitReason) {
			if reasons.Add(reason); reason == wire.WaitMoving {
				allowLoad()
			}
		},
	})
	ann.SendText(t, "1")
	harness.WaitNext(t, "the first message", &f.handled)

	f.expect(t, "moved room", "rooms", "move", rooms[0])
	if !loaded.Load() {
		t.Error("the command returned before the target had loaded the room")
	}
	for harness.WaitNext(t, "the room to move", &reasons) != wire.WaitMoving {
	}
	if reason := harness.WaitNext(t, "the room to run", &reasons); reason != wire.NotWaiting {
		t.Errorf("after the move, the room waits for %q", reason)
	}

	f.expect(t, "moved room", "rooms", "move", rooms[1]) // this room has no clients
	for _, b := range n.Backends(f.app) {
		if b.NodeID != n.Name {
			f.expect(t, `(?s)rooms moved: 0, left: 2.*corrupt save|(?s)corrupt save.*rooms moved: 0, left: 2`, "drain", fmt.Sprint(b.ID))
		}
	}
}
