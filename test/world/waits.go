package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// Wait is the time from a player's message until the room has answered it, or a later one.
type Wait struct {
	Asked time.Time
	Took  time.Duration
}

// KeepAsking makes the player send a message at each interval until she leaves, whether or not the room answers.
func (p *Player) KeepAsking(interval time.Duration) {
	p.world.goroutines.Go(func() {
		for next := time.Now(); chans.Sleep(p.running, time.Until(next)); next = next.Add(interval) { // the rate of messages
			if _, err := p.ask(); err != nil {
				p.end(err)
			}
		}
	})
}

// WaitsBetween returns the waits for the messages of a period, which may end in the future. The player must keep asking.
func (p *Player) WaitsBetween(ctx context.Context, from, to time.Time) ([]Wait, error) {
	err := p.waitUntil(ctx, time.Until(to)+timeout, func() bool { return p.answered > 0 && p.waits[p.answered-1].Asked.After(to) })
	if err != nil {
		return nil, fmt.Errorf("wait for the last answer at %+v: %w", p.Place(), err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	waits := slices.DeleteFunc(slices.Clone(p.waits), func(w Wait) bool { return w.Asked.Before(from) || w.Asked.After(to) })
	if len(waits) == 0 {
		return nil, fmt.Errorf("the player sent no message in %v", to.Sub(from))
	}
	return waits, nil
}

// LongestWaits returns each player's longest wait for the messages of a period.
func LongestWaits(ctx context.Context, players []*Player, from, to time.Time) ([]time.Duration, error) {
	longest := make([]time.Duration, len(players))
	for i, p := range players {
		waits, err := p.WaitsBetween(ctx, from, to)
		if err != nil {
			return nil, err
		}
		for _, w := range waits {
			longest[i] = max(longest[i], w.Took)
		}
	}
	return longest, nil
}

// TimeAck returns the time until a message is acknowledged, which a backend with a store does after the commit. The player must
// have joined through a node.
func (p *Player) TimeAck(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began := time.Now()
	if _, err := p.ask(); err != nil {
		return 0, err
	}
	if err := p.flush(ctx); err != nil {
		return 0, fmt.Errorf("wait for the acknowledgement: %w", err)
	}
	return time.Since(began), nil
}

// Gaps returns how often the player was told that messages may have been lost.
func (p *Player) Gaps() int { return int(p.gaps.Load()) }

// Leave ends the sessions of some players, and skips those that are nil.
func Leave(players []*Player) {
	for _, p := range players {
		if p != nil {
			p.Leave()
		}
	}
}
