//go:build e2e

package node

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule 27.6: A room follows only a lasting majority of two thirds, and only if its app allows it and its backend saves it.
func TestRoomFollowsItsPlayers(t *testing.T) {
	t.Parallel()
	f := &movesFixture{app: harness.NewApp("follow")}
	for _, region := range []string{"eu", "us"} {
		f.nodes.Add(harness.NewDev(t, "--region", region, "--follow-after", "100ms", "--grace", "5s"))
	}
	eu, us := f.nodes.Start()[0], f.nodes[1]
	_, err := eu.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: f.app.Secret})
	harness.Check(t, err)
	f.expect(t, `"followPlayers": true`, "apps", "set", f.app.ID, "--follow-players", "--json")
	f.expect(t, `follow players +yes`, "apps", "set", f.app.ID, "--max-rooms", "9")
	start := func(n *harness.Node, cfg sdk.BackendConfig) {
		cfg.Addrs, cfg.Plain, cfg.Secret = []string{n.Tunnel}, true, sdk.Secret(f.app.Secret)
		cfg.NoStore = true
		backend, err := sdk.NewBackend(cfg, f.handlers())
		harness.Check(t, err)
		harness.Go(t, func(ctx context.Context) { _ = backend.Run(ctx) }) // a failure shows as a missing backend
		f.nodes.WaitAll(cfg.BackendName, func(n *harness.Node) bool {
			b, listed := n.Backends(f.app)[cfg.BackendName]
			return listed && (cfg.Load == nil || b.Load > 0)
		})
	}
	start(eu, sdk.BackendConfig{BackendName: "first"})
	room := createRooms(t, eu, f.app, 1)[0]
	start(us, sdk.BackendConfig{BackendName: "full", Load: func() float64 { return 1 }})
	start(us, sdk.BackendConfig{BackendName: "other-version", Version: "2"})

	p, sent := join(t, us, f.app, native, "ann", room), 0
	stop := harness.RunEvery(t, 10*time.Millisecond, func(int) {
		sent++
		_ = p.send(fmt.Append(nil, sent)) // checkUndisturbed reports a closed connection
	})
	harness.WaitFor(t, "the node to look for a target", func() bool { return len(f.handled.All()) > 250 })
	start(us, sdk.BackendConfig{BackendName: "fitting"})
	harness.WaitFor(t, "the move", func() bool { return eu.Metric(`trunkline_edge_moves_total{cause="follow",result="moved"}`) > 0 })
	if got := eu.Rooms(f.app)[room].BackendName; got != "fitting" {
		t.Errorf("the room moved to the backend %q", got)
	}
	stop()
	f.checkHandledOnce(t, "ann", sent)
	p.checkUndisturbed(t)
}
