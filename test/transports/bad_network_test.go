//go:build e2e

package transports

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	lagMillis = 200
	lag       = lagMillis * time.Millisecond
)

// Rule developers.3: The bad network of `dev` reaches every client, and no tunnel.
//
// The clients join while the network is perfect. Their messages cross a link, and a tunnel on the client port, without further lag.
func TestBadNetworkAffectsEveryTransport(t *testing.T) {
	t.Parallel()
	kinds := slices.DeleteFunc(slices.Clone(clients), func(k clientKind) bool {
		return slices.Equal(k.tools, cSharpTools) || !testenv.HasTools(t, k.tools...) // C# has no transport of its own
	})
	kinds = append(kinds,
		goClientKind("Go-plain-WebSocket", "websocket", func(n *harness.Node) string { return "ws://" + n.Client }),
		goClientKind("Go-plain-TCP", "tcp", func(n *harness.Node) string { return "tcp://" + n.TCP }))
	nodes := harness.NewCluster(t, 2, harness.NewLocalDev).Start()
	w := &fixture{t: t}
	if testenv.HasTools(t, "chromium") {
		w.page = harness.OpenPage(t)
	}
	b := startBackend(t, layout{backend: nodes[1:]}, kinds, "ws://"+nodes[1].Client)
	for _, p := range b.players {
		p.connect(w, nodes[:1], "bad")
	}
	runWith := func(network admin.DevNetwork, step func(*player, context.Context) error) {
		for _, n := range nodes {
			harness.Check(t, n.AdminAPI().SetDevNetwork(t.Context(), network))
		}
		var running sync.WaitGroup
		for name, p := range b.players {
			running.Go(func() {
				if err := step(p, harness.Context(t)); err != nil {
					t.Errorf("%s with %+v: %v", name, network, err)
				}
			})
		}
		running.Wait()
	}
	runWith(admin.DevNetwork{}, func(p *player, ctx context.Context) error { return p.roundTrip(ctx, "hello") })
	runWith(admin.DevNetwork{LagMillis: lagMillis}, (*player).checkLag)
	awaitReportedLag(t, b)
	runWith(admin.DevNetwork{LagMillis: 20, JitterMillis: 20, LossPercent: 50}, (*player).checkLoss)
	runWith(admin.DevNetwork{LagMillis: lagMillis}, (*player).finish)
	for name, p := range b.players {
		if joins := p.joins.All(); len(joins) != 1 || joins[0].Transport != p.transport {
			t.Errorf("%s joined as %+v, want once over %s", name, joins, p.transport)
		}
	}
}

const noReply = time.Hour

// fastest returns the shortest time of a message that was not lost, or else noReply.
func (all roundTripTimes) fastest() time.Duration {
	return slices.Min(append(slices.DeleteFunc(slices.Clone(all), func(d time.Duration) bool { return d == 0 }), noReply))
}

func (p *player) checkLag(ctx context.Context) error {
	unreliable, reliable, err := p.measureRoundTrips(ctx, 20)
	if err != nil {
		return err
	}
	_, isTimedExactly := p.driver.(*goClient) // the other clients' times include the way to their processes
	for kind, took := range map[string]time.Duration{"unreliable": unreliable.fastest(), "reliable": reliable.fastest()} {
		if took < lag || took == noReply || isTimedExactly && took >= 2*lag {
			err = errors.Join(err, fmt.Errorf("the fastest %s message took %v", kind, took))
		}
	}
	return err
}

// checkLoss expects that about a quarter of the unreliable messages survive both directions. The player checks the reliable ones' order.
func (p *player) checkLoss(ctx context.Context) error {
	unreliable, reliable, err := p.measureRoundTrips(ctx, 150)
	if err != nil {
		return err
	}
	if lost, _, _ := unreliable.countLostAndLate(); lost < len(unreliable)*60/100 || lost > len(unreliable)*95/100 {
		return fmt.Errorf("%d of %d unreliable messages were lost", lost, len(unreliable))
	}
	if slowest := slices.Max(reliable); slowest < 200*time.Millisecond {
		return fmt.Errorf("the slowest reliable message took only %v", slowest)
	}
	return nil
}

func awaitReportedLag(t *testing.T, b *backend) {
	harness.Retry(t, harness.Timeout, func() error {
		list, err := b.admin.Sessions(t.Context(), admin.Filter{App: b.app.ID, Room: "bad"})
		hidesLag := func(s admin.Session) bool { return s.RTTMillis < lagMillis }
		if err != nil || len(list.Sessions) != len(b.players) || slices.ContainsFunc(list.Sessions, hidesLag) {
			return fmt.Errorf("the sessions are %+v (%v)", list.Sessions, err)
		}
		return nil
	})
}
