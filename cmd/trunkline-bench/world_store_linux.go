package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/world"
)

const (
	storeTable = "store in fra and room in syd, ms"
	// pauseWait is the threshold for a pause: a local room counts as paused if an answer takes at least this long.
	pauseWait = 800 * time.Millisecond
	// joinInterval is the time between the openings of busy rooms.
	joinInterval = 150 * time.Millisecond
)

// startFarStoreApp starts an app whose backend in syd has its store in fra.
func (s *stage) startFarStoreApp(ctx context.Context) (*world.App, world.Backend, error) {
	app, err := s.NewApp(ctx)
	if err != nil {
		return nil, world.Backend{}, err
	}
	app.Store, err = s.Postgres(ctx)
	if err != nil {
		return nil, world.Backend{}, err
	}
	backend, err := app.StartBackend(ctx, s.SYD, s.sdk)
	return app, backend, err
}

func (s *stage) measureFarStore(ctx context.Context) error {
	app, backend, err := s.startFarStoreApp(ctx)
	if err != nil {
		return err
	}
	defer backend.Kill()

	var players []*world.Player
	defer func() { world.Leave(players) }()
	err = s.reportMedian(ctx, storeTable, "a new room's first acknowledgement", throughNodes, func() (time.Duration, error) {
		p, err := app.Join(ctx, s.SYD, world.NewRoomName())
		if err != nil {
			return 0, err
		}
		players = append(players, p)
		return p.TimeAck(ctx)
	})
	if err != nil {
		return err
	}

	p := players[len(players)-1]
	err = s.reportMedian(ctx, storeTable, "a later acknowledgement", throughNodes, func() (time.Duration, error) {
		chans.Sleep(ctx, 400*time.Millisecond) // lets the room finish what follows a commit
		return p.TimeAck(ctx)
	})
	if err != nil {
		return err
	}
	return s.reportMoves(ctx, app, p)
}

// reportMoves moves a player's room back and forth between two backends in the region syd. It takes the player's longest wait for an answer
// in each move, and reports the median of these pauses.
func (s *stage) reportMoves(ctx context.Context, app *world.App, p *world.Player) error {
	const spareName = "syd-spare"
	spare, err := app.StartBackendAt(ctx, s.SYD.Node, spareName, s.sdk)
	if err != nil {
		return err
	}
	defer spare.Kill()

	p.KeepAsking(askInterval)
	from, to := s.SYD.Name, spareName
	return s.reportMedian(ctx, storeTable, "the pause of a move within syd", throughNodes, func() (time.Duration, error) {
		began := time.Now()
		if err := app.Move(ctx, s.SYD, p.Place().Room, to); err != nil {
			return 0, err
		}
		from, to = to, from
		waits, err := world.LongestWaits(ctx, []*world.Player{p}, began, time.Now().Add(2*time.Second))
		if err != nil {
			return 0, err
		}
		return waits[0], nil
	})
}

// measureBusyStore gives each of many rooms with a distant store a player who sends ten messages a second. It reports the longest wait for
// an answer, and how many rooms have paused.
func (s *stage) measureBusyStore(ctx context.Context) error {
	app, backend, err := s.startFarStoreApp(ctx)
	if err != nil {
		return err
	}
	defer backend.Kill()

	players := make([]*world.Player, s.flags.BusyRooms)
	defer world.Leave(players)
	err = inParallel(len(players), func(i int) (err error) {
		chans.Sleep(ctx, time.Duration(i)*joinInterval)
		players[i], err = app.Join(ctx, s.SYD, world.NewRoomName())
		if err == nil {
			players[i].KeepAsking(askInterval)
		}
		return err
	})
	if err != nil {
		return err
	}

	from := time.Now().Add(world.SettleTime)
	waits, err := world.LongestWaits(ctx, players, from, from.Add(s.flags.Duration))
	if err != nil {
		return err
	}

	table := fmt.Sprintf("%d busy rooms in syd, with the store in fra and a pool of %d", len(players), world.PoolSize)
	s.report(table, "longest wait for an answer, ms", throughNodes, quantileMillis(waits, 1))
	paused := slices.DeleteFunc(waits, func(d time.Duration) bool { return d < pauseWait })
	s.report(table, fmt.Sprintf("rooms that pause for %v or more", pauseWait), throughNodes, float64(len(paused)))
	return nil
}
