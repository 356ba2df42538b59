package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/faultnet"
)

// Storm is a fault after which many links need their lanes at once. Each node in SYD has one player in each of the same rooms, whose
// backend is in FRA. The backend's node is killed, and the backend moves to the region's other node.
type Storm struct {
	FarNodes int           // the nodes in SYD; at least 1
	Rooms    int           // and so the players of each of them
	Interval time.Duration // between the messages of a player
	Watch    time.Duration // how long the players go on after the kill
}

// StormResult is what a Storm has done to the cluster.
type StormResult struct {
	LongestWait time.Duration
	Elections   int // the terms that have begun; 0 if the leader was kept
}

// MoreNodes returns the Config.MoreNodes of a world for the storm.
func (s Storm) MoreNodes() []string {
	return append([]string{faultnet.FRA}, slices.Repeat([]string{faultnet.SYD}, s.FarNodes-1)...)
}

// Run causes the storm in a world that has its MoreNodes, with a backend on the given SDK.
func (s Storm) Run(ctx context.Context, w *World, sdk string) (StormResult, error) {
	victim := w.FRA.MoreNodes[0]
	app, err := w.NewApp(ctx)
	if err != nil {
		return StormResult{}, err
	}
	app.Store = NoStore // its disk would take the processors from the nodes
	backend, err := app.StartBackendAt(ctx, victim, w.FRA.Name, sdk)
	if err != nil {
		return StormResult{}, err
	}
	defer backend.Kill()
	players, err := s.startPlayers(ctx, app)
	defer Leave(players)
	if err != nil {
		return StormResult{}, err
	}
	chans.Sleep(ctx, SettleTime) // the storm needs links that have all their lanes
	before, err := w.IAD.Node.Admin.Peers(ctx)
	if err != nil {
		return StormResult{}, err
	}
	killedAt := time.Now()
	victim.Kill()
	waits, err := LongestWaits(ctx, players, killedAt.Add(-time.Second), killedAt.Add(s.Watch))
	if err != nil {
		return StormResult{}, err
	}
	after, err := w.IAD.Node.Admin.Peers(ctx)
	return StormResult{slices.Max(waits), int(after.Term - before.Term)}, err
}

// startPlayers lets the players of all nodes join one room after another, so that their own handshakes are no storm.
func (s Storm) startPlayers(ctx context.Context, app *App) ([]*Player, error) {
	syd := app.world.SYD
	nodes := syd.nodes()
	players := make([]*Player, s.Rooms*len(nodes))
	joins, ctx := errgroup.WithContext(ctx)
	joins.SetLimit(32)
	for i := range players {
		joins.Go(func() error {
			v, err := app.NewVisitor(syd)
			if err != nil {
				return err
			}
			v.Client.Addrs = []string{nodes[i%len(nodes)].webSocketURL()}
			v.Client.FixedAddrs = true
			v.Client.StayAtNode = true
			players[i], err = v.Join(ctx, fmt.Sprint("room-", i/len(nodes)))
			if err == nil {
				players[i].KeepAsking(s.Interval)
			}
			return err
		})
	}
	return players, joins.Wait()
}
