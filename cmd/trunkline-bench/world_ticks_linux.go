package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/world"
)

const (
	tickTable = "delay of ticks from fra to syd beyond the minimum, ms"
	// usualRooms is the number of rooms in the rows ticks and last-mile, and the maximum number of direct connections in any row of ticks.
	// Direct connections share nothing, so more of them would only load the machine.
	usualRooms = 30
	tickWarmup = 2 * time.Second
	lateTick   = 50 * time.Millisecond
)

func (s *stage) measureLongLine(ctx context.Context, rooms int, loss float64) error {
	delays, err := s.tickDelays(ctx, rooms, loss, 0)
	if err != nil {
		return err
	}
	line := fmt.Sprintf("%d rooms, %g %% loss on the long line", rooms, 100*loss)
	for _, column := range []string{throughNodes, directly} {
		s.report(tickTable, line+", p50", column, quantileMillis(delays[column], 0.5))
		s.report(tickTable, line+", p99", column, quantileMillis(delays[column], 0.99))
	}
	return nil
}

func (s *stage) measureLastMile(ctx context.Context) error {
	const line = "2 % loss on the last mile"
	delays, err := s.tickDelays(ctx, usualRooms, 0, 0.02)
	if err != nil {
		return err
	}
	for _, column := range []string{throughNodes, directly} {
		s.report(tickTable, line+", p99", column, quantileMillis(delays[column], 0.99))
		late := slices.DeleteFunc(slices.Clone(delays[column]), func(d time.Duration) bool { return d <= lateTick })
		s.report("ticks that are more than 50 ms late, %", line, column, 100*float64(len(late))/float64(len(delays[column])))
	}
	return nil
}

// tickDelays opens rooms in fra with one player in syd each, and direct connections that also tick. After a warmup, it applies the given
// packet loss for --duration. It returns by how much each tick of that time exceeded the minimum one-way delay, in one list for the
// key throughNodes and one for directly.
func (s *stage) tickDelays(ctx context.Context, rooms int, longLoss, lastMileLoss float64) (map[string][]time.Duration, error) {
	app, backends, err := s.startApp(ctx, s.FRA)
	if err != nil {
		return nil, err
	}
	defer backends[s.FRA].Kill() // ends the ticks

	players := make([]*world.Player, rooms+min(rooms, usualRooms))
	defer world.Leave(players)
	err = inParallel(len(players), func(i int) (err error) {
		if i < rooms {
			players[i], err = app.Join(ctx, s.SYD, world.NewRoomName())
		} else {
			players[i], err = s.direct[s.FRA].Join(ctx, s.SYD)
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	for _, p := range players {
		if err := p.StartTicks(); err != nil {
			return nil, err
		}
		time.Sleep(world.TickInterval / usualRooms) // rooms do not tick in step
	}
	chans.Sleep(ctx, tickWarmup)

	s.SetLoss(longLoss, lastMileLoss)
	defer s.SetLoss(0, 0)
	began := time.Now()
	chans.Sleep(ctx, s.flags.Duration)

	delays := map[string][]time.Duration{}
	minimum := (s.RoundTrip(s.FRA, s.SYD) + faultnet.LastMile) / 2
	for i, p := range players {
		ticks, err := p.TicksBetween(ctx, began, began.Add(s.flags.Duration))
		if err != nil {
			return nil, err
		}
		if len(ticks) == 0 {
			return nil, fmt.Errorf("a room sent no tick in %v", s.flags.Duration)
		}

		column := throughNodes
		if i >= rooms {
			column = directly
		}
		for _, tick := range ticks {
			delays[column] = append(delays[column], tick.Received.Sub(tick.Sent)-minimum)
		}
	}
	return delays, nil
}
