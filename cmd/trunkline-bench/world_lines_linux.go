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
	// askInterval is the time between the messages of a player in a busy room.
	askInterval = 100 * time.Millisecond
	// flapInterval is how long a flapping line is cut, and then how long it works.
	flapInterval = 300 * time.Millisecond
	// detour is the round trip at or above which a ping in syd counts as slow. A route through another region adds at least this much.
	detour = 200 * time.Millisecond
)

// measureCutLine cuts the line between syd and the leader's region, while a player in syd pings a local room. It reports the median ping
// before the cut and in its last third, the longest ping, and how long after the cut began pings were still slow.
func (s *stage) measureCutLine(ctx context.Context) error {
	const table = "local ping in syd while the line to the leader's region is cut, ms"
	app, _, err := s.startApp(ctx, s.Regions()...)
	if err != nil {
		return err
	}
	p, err := app.Join(ctx, s.SYD, world.NewRoomName())
	if err != nil {
		return err
	}

	p.KeepAsking(askInterval)
	before, err := p.WaitsBetween(ctx, time.Now(), time.Now().Add(world.SettleTime))
	if err != nil {
		return err
	}
	if err := s.CheckLeader(ctx, s.FRA); err != nil {
		return err
	}

	cutAt := time.Now()
	s.Cut(s.FRA, s.SYD)
	during, err := p.WaitsBetween(ctx, cutAt, cutAt.Add(s.flags.Watch))
	if err != nil {
		return err
	}

	var slowUntil time.Duration
	for _, w := range during {
		if w.Took >= detour {
			slowUntil = w.Asked.Add(w.Took).Sub(cutAt)
		}
	}

	s.report(table, "median before the cut", throughNodes, waitQuantile(before, 0.5))
	s.report(table, "median in the last third of the cut", throughNodes, waitQuantile(during[len(during)*2/3:], 0.5))
	s.report(table, "longest", throughNodes, waitQuantile(during, 1))
	s.report(table, fmt.Sprintf("time from the cut to the last ping of %v or more", detour), throughNodes, slowUntil.Seconds()*1e3)
	return nil
}

func waitQuantile(waits []world.Wait, share float64) float64 {
	var times []time.Duration
	for _, w := range waits {
		times = append(times, w.Took)
	}
	return quantileMillis(times, share)
}

// measureFlapping repeatedly cuts and heals the lines of the leader's region, so that they are down half of the time. It reports the
// longest wait for an answer and the number of gaps among bystanders: players who, like their rooms, are in the other regions.
func (s *stage) measureFlapping(ctx context.Context) error {
	const table = "bystanders of a flapping leader"
	app, _, err := s.startApp(ctx, s.Regions()...)
	if err != nil {
		return err
	}
	byRegion, err := s.joinEachRoom(ctx, app, s.IAD, s.SYD)
	if err != nil {
		return err
	}

	players := slices.Concat(byRegion[s.IAD], byRegion[s.SYD])
	for _, p := range players {
		p.KeepAsking(askInterval)
	}
	chans.Sleep(ctx, world.SettleTime)
	if err := s.CheckLeader(ctx, s.FRA); err != nil {
		return err
	}

	began := time.Now()
	for ctx.Err() == nil && time.Since(began) < s.flags.Watch {
		s.Cut(s.FRA, s.IAD, s.SYD)
		chans.Sleep(ctx, flapInterval)
		s.Heal()
		chans.Sleep(ctx, flapInterval)
	}

	waits, err := world.LongestWaits(ctx, players, began, time.Now())
	if err != nil {
		return err
	}
	gaps := 0
	for _, p := range players {
		gaps += p.Gaps()
	}

	s.report(table, "longest wait for an answer, s", throughNodes, slices.Max(waits).Seconds())
	s.report(table, "gaps", throughNodes, float64(gaps))
	return nil
}

func (c *worldCommand) storm() world.Storm {
	return world.Storm{FarNodes: int(c.StormNodes), Rooms: int(c.StormRooms), Interval: c.StormInterval, Watch: c.Watch}
}

func (s *stage) measureStorm(ctx context.Context) error {
	storm := s.flags.storm()
	result, err := storm.Run(ctx, s.World, s.sdk)
	if err != nil {
		return err
	}
	table := fmt.Sprintf("a storm of lanes from %d nodes with %d rooms each", storm.FarNodes, storm.Rooms)
	s.report(table, "longest wait for an answer, s", throughNodes, result.LongestWait.Seconds())
	s.report(table, "elections (0: the leader is kept)", throughNodes, float64(result.Elections))
	return nil
}
