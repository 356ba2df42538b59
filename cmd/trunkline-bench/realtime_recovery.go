package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"
)

// recovery is one line of the benchmark row "recovery": the number of consecutive backend kills, and the time after the last kill
// within which the rooms should recover.
type recovery struct {
	label  string
	kills  int
	target time.Duration
}

var recoveries = []recovery{{"one kill", 1, 2 * time.Second}, {"three kills", 3, 5 * time.Second}}

func (r *realtimeRun) recoveryTrials(game gameConfig) (trials []trial) {
	for _, each := range recoveries {
		play := func(m *match, ctx context.Context) error {
			return m.killInARow(ctx, each.kills, each.target+max(r.Watch, time.Second))
		}
		report := func(result matchResult, line, _ string) { r.reportRecovery(result, line, game.Hz, each.target) }
		trials = append(trials, trial{fmt.Sprintf("%s, target %v", each.label, each.target), int(r.KilledRooms), game, play, report})
	}
	return trials
}

// killInARow kills the given number of backends in succession, each as soon as it ticks for all players and a spare has started.
// The parameter after is how long the match goes on from the last kill.
func (m *match) killInARow(ctx context.Context, kills int, after time.Duration) error {
	for range kills {
		if err := m.replaceBackend(ctx); err != nil {
			return err
		}
	}
	return playFor(after-time.Since(m.from))(m, ctx)
}

// reportRecovery reports three figures after the last kill, each for the worst player: the time until the ticks are back at full rate, the
// time until they stay at nine tenths of it, and the lowest rate after the target time.
func (r *realtimeRun) reportRecovery(result matchResult, line string, hz int, target time.Duration) {
	var full, kept time.Duration
	lowest := math.MaxInt
	for _, ticks := range result.ticks {
		full = max(full, ticks.reaches(hz-1)) // a second's last tick falls on its end, and so may just miss it
		kept = max(kept, ticks.keeps(hz*9/10))
		lowest = min(lowest, ticks.lowestRate(target))
	}

	title := fmt.Sprintf("%d rooms after the last kill", r.KilledRooms)
	r.tables.add(title, line, "full rate after, ms", float64(full.Milliseconds()))
	r.tables.add(title, line, "nine tenths for good after, ms", float64(kept.Milliseconds()))
	r.tables.add(title, line, "lowest rate after the target, Hz", float64(lowest))
}

// tickTimes holds the arrival times of one player's ticks and the end of the measurement, relative to the measurement's start.
type tickTimes struct {
	arrivals []time.Duration
	end      time.Duration
}

// countUntil returns the number of ticks up to and including a time.
func (t tickTimes) countUntil(at time.Duration) int {
	count, _ := slices.BinarySearch(t.arrivals, at+1)
	return count
}

// rateAfter returns the number of ticks in the second after a time.
func (t tickTimes) rateAfter(at time.Duration) int {
	return t.countUntil(at+time.Second) - t.countUntil(at)
}

// starts returns the arrival times of the ticks that are followed by at least one more second of the measurement.
func (t tickTimes) starts() []time.Duration { return t.arrivals[:t.countUntil(t.end-time.Second)] }

// reaches returns the time of the first tick after which the player receives rate ticks in a second, or else the end of the measurement.
func (t tickTimes) reaches(rate int) time.Duration {
	for _, at := range t.starts() {
		if t.rateAfter(at) >= rate {
			return at
		}
	}
	return t.end
}

// keeps returns the time of the first tick from which the player's tick rate never drops below rate, or else the end of the measurement.
func (t tickTimes) keeps(rate int) time.Duration {
	since := t.end
	for _, at := range slices.Backward(t.starts()) {
		if t.rateAfter(at) < rate {
			break
		}
		since = at
	}
	return since
}

// lowestRate returns the fewest ticks in any one-second window between the time from and the end of the measurement.
func (t tickTimes) lowestRate(from time.Duration) int {
	lowest := t.rateAfter(from)
	for _, at := range t.starts() {
		if at > from {
			lowest = min(lowest, t.rateAfter(at))
		}
	}
	return lowest
}
