package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/world"
)

// A worldFault injects a fault into the simulated regions, whose leader is in fra, such as killing a process or cutting a line. It returns
// the region whose players are now cut off, or nil.
type worldFault func(w *world.World, backends map[*world.Region]world.Backend) (lost *world.Region)

func faultTrials() []worldTrial {
	type backends = map[*world.Region]world.Backend
	pause := func(row, line string, fault worldFault) worldTrial {
		return worldTrial{row, func(s *stage, ctx context.Context) error { return s.measurePause(ctx, line, fault) }}
	}

	return []worldTrial{
		{"restart", (*stage).measureRestart},
		{"cut-line", (*stage).measureCutLine},
		{"flapping", (*stage).measureFlapping},
		pause("pauses", "the backend in syd is killed", func(w *world.World, b backends) *world.Region {
			b[w.SYD].Kill()
			return nil
		}),
		pause("pauses", "the follower in syd is killed", func(w *world.World, _ backends) *world.Region {
			w.SYD.Node.Kill()
			return nil
		}),
		pause("pauses", "the leader in fra is killed", func(w *world.World, _ backends) *world.Region {
			w.FRA.Node.Kill()
			return nil
		}),
		pause("pauses", "fra and syd are cut from each other", func(w *world.World, _ backends) *world.Region {
			w.Cut(w.FRA, w.SYD)
			return nil
		}),
		pause("lost-region", "syd, a follower's region, is lost", func(w *world.World, _ backends) *world.Region {
			w.Cut(w.SYD, w.FRA, w.IAD)
			return w.SYD
		}),
		pause("lost-region", "fra, the leader's region, is lost", func(w *world.World, _ backends) *world.Region {
			w.Cut(w.FRA, w.IAD, w.SYD)
			return w.FRA
		}),
	}
}

// measurePause gives each region a room with a player from every region, and injects a fault. It reports the longest wait for an answer
// among the players who are not cut off.
func (s *stage) measurePause(ctx context.Context, line string, fault worldFault) error {
	app, backends, err := s.startApp(ctx, s.Regions()...)
	if err != nil {
		return err
	}
	players, err := s.joinEachRoom(ctx, app, s.Regions()...)
	if err != nil {
		return err
	}

	chans.Sleep(ctx, world.SettleTime)
	if err := s.CheckLeader(ctx, s.FRA); err != nil {
		return err
	}

	lost := fault(s.World, backends)
	delete(players, lost)
	longest, err := longestPing(ctx, slices.Concat(players[s.FRA], players[s.IAD], players[s.SYD]), s.flags.Watch)
	if err != nil {
		return fmt.Errorf("%s: %w", line, err)
	}
	s.report("longest wait of a player for an answer, s", line, throughNodes, longest.Seconds())
	return nil
}

// joinEachRoom opens one room in each given region, with a player from every given region. It returns the players by their own region.
func (s *stage) joinEachRoom(ctx context.Context, app *world.App, regions ...*world.Region) (map[*world.Region][]*world.Player, error) {
	players := map[*world.Region][]*world.Player{}
	for i, home := range regions {
		for _, r := range slices.Concat(regions[i:], regions[:i]) { // the first player places the room
			p, err := app.Join(ctx, r, "at-"+home.Name)
			if err != nil {
				return nil, err
			}
			players[r] = append(players[r], p)
		}
	}
	return players, nil
}

// longestPing has all players ping repeatedly for the duration watch, and returns the slowest round trip.
func longestPing(ctx context.Context, players []*world.Player, watch time.Duration) (time.Duration, error) {
	longest := make([]time.Duration, len(players))
	end := time.Now().Add(watch)
	err := inParallel(len(players), func(i int) error {
		for {
			took, err := players[i].Ping(ctx)
			longest[i] = max(longest[i], took)
			if err != nil || time.Now().After(end) {
				return err
			}
			chans.Sleep(ctx, 100*time.Millisecond)
		}
	})
	return slices.Max(longest), err
}

func (s *stage) measureRestart(ctx context.Context) error {
	app, _, err := s.startApp(ctx, s.Regions()...)
	if err != nil {
		return err
	}

	old, err := s.joinLocalRooms(ctx, app)
	if err != nil {
		return err
	}
	if err := s.reportPing(ctx, "before a rolling restart", old); err != nil {
		return err
	}

	if err := s.RestartNodes(ctx); err != nil {
		return err
	}

	if _, err := longestPing(ctx, old, s.flags.Settle); err != nil {
		return err
	}
	if err := s.reportPing(ctx, fmt.Sprintf("%g s after it, old players", s.flags.Settle.Seconds()), old); err != nil {
		return err
	}

	newcomers, err := s.joinLocalRooms(ctx, app)
	if err != nil {
		return err
	}
	return s.reportPing(ctx, fmt.Sprintf("%g s after it, new players", s.flags.Settle.Seconds()), newcomers)
}

// joinLocalRooms joins five players in the region syd, each to a new room of its own, and returns them.
func (s *stage) joinLocalRooms(ctx context.Context, app *world.App) ([]*world.Player, error) {
	players := make([]*world.Player, 5)
	return players, inParallel(len(players), func(i int) (err error) {
		players[i], err = app.Join(ctx, s.SYD, world.NewRoomName())
		return err
	})
}

// reportPing has each player ping 21 times, and reports the highest of their medians, beside that of a direct connection within syd.
func (s *stage) reportPing(ctx context.Context, line string, players []*world.Player) error {
	const table, pings = "local ping in syd, ms", 21
	direct, err := s.direct[s.SYD].Join(ctx, s.SYD)
	if err != nil {
		return err
	}
	defer direct.Leave()

	players = append([]*world.Player{direct}, players...)
	medians := make([]float64, len(players))
	err = inParallel(len(players), func(i int) (err error) {
		times := make([]time.Duration, pings)
		for k := range times {
			if times[k], err = players[i].Ping(ctx); err != nil {
				return err
			}
		}
		medians[i] = quantileMillis(times, 0.5)
		return nil
	})
	if err != nil {
		return err
	}

	s.report(table, line, throughNodes, slices.Max(medians[1:]))
	s.report(table, line, directly, medians[0])
	return nil
}
