package sdk

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/wire"
)

// Every runs f between the room's handlers at a fixed rate, until stop is called or the room leaves this backend. Call it in Load
// and NewRoom for a game loop. f receives the time since its last call, or since the call of Every.
//
// The rate does not drift. Ticks that are missed, because the room is busy or paused, are skipped, so the next one receives a
// longer time. A panic in f is treated like one in a handler. Every panics if interval is not positive.
func (r *Room) Every(interval time.Duration, f func(elapsed time.Duration)) (stop func()) {
	if interval <= 0 {
		panic("sdk: the interval of Room.Every must be positive")
	}
	now := lease.Now()
	t := &ticker{room: r, interval: interval, f: f, last: now, due: now.Add(interval)}
	t.ctx, stop = context.WithCancel(r.ctx)
	r.mu.Lock() // the first tick must find t.timer
	defer r.mu.Unlock()
	tick := event{kind: evTask, do: t.tick}
	t.timer = time.AfterFunc(interval, func() { r.post(tick) })
	r.tickers.Add(1)
	context.AfterFunc(t.ctx, func() {
		t.timer.Stop()
		r.tickers.Add(-1)
	})
	return stop
}

// ticker is one call of Room.Every. The room's worker owns it, and has at most one of its ticks in the inbox.
type ticker struct {
	room      *Room
	ctx       context.Context
	interval  time.Duration
	f         func(elapsed time.Duration)
	last, due time.Time // of the last tick and of the next
	timer     *time.Timer
}

func (t *ticker) tick() {
	r := t.room
	r.trace.begin(wire.HandlerDo, clientKey{}, 0)
	if t.ctx.Err() != nil || !r.inPhase(phaseActive) {
		return
	}
	now := lease.Now()
	elapsed := now.Sub(t.last)
	t.last = now
	r.commits.Ticked(now.Sub(t.due))
	r.guard().callTimer(handlerEvery, wire.HandlerEvery, func() { t.f(elapsed) })
	if t.ctx.Err() == nil {
		now = lease.Now()
		wait := t.interval - now.Sub(t.due)%t.interval
		t.due = now.Add(wait)
		t.timer.Reset(wait)
	}
}
