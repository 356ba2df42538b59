//go:build e2e

package world

import (
	"errors"
	"os/exec"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The benchmark measures both parts at their full size. This test runs before the parallel ones, whose round trips it would disturb.
func TestPlayersOutliveAMoveWithAFarStoreAndAStorm(t *testing.T) {
	storm := Storm{FarNodes: 2, Rooms: 4, Interval: 100 * time.Millisecond, Watch: time.Second}
	w := newWorld(t, Config{MoreNodes: storm.MoreNodes()})
	t.Run("store", func(t *testing.T) { checkFarStore(t, w) })
	t.Run("storm", func(t *testing.T) {
		result, err := storm.Run(t.Context(), w, Go)
		harness.Check(t, err)
		if w.FRA.MoreNodes[0].Running() || result.LongestWait < w.RoundTrip(w.SYD, w.FRA) {
			t.Errorf("the backend's node has survived, or the players were not far from it: %+v", result)
		}
	})
}

func checkFarStore(t *testing.T, w *World) {
	ctx := t.Context()
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("enable the loopback interface: %v: %s", err, out)
	}
	app, err := w.NewApp(ctx)
	harness.Check(t, err)
	app.Store, err = w.Postgres(ctx)
	if errors.Is(err, exec.ErrNotFound) {
		testenv.SkipOrFail(t, "%v", err)
	}
	harness.Check(t, err)
	_, err = app.StartBackend(ctx, w.SYD, Go)
	harness.Check(t, err)
	p := join(t, app, w.SYD, NewRoomName())
	defer p.Leave()
	took, err := p.TimeAck(ctx)
	harness.Check(t, err)
	if took < w.RoundTrip(w.SYD, w.FRA) {
		t.Errorf("an acknowledgement took %v, which is too fast for a commit in fra", took)
	}

	_, err = app.StartBackendAt(ctx, w.SYD.Node, "spare", Go)
	harness.Check(t, err)
	harness.Check(t, app.Move(ctx, w.SYD, p.Place().Room, "spare"))
	_, err = p.Ping(ctx)
	harness.Check(t, err)
	if at := p.Place(); at.Backend != "spare" {
		t.Errorf("after the move, she plays at %+v", at)
	}
}
