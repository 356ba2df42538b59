//go:build e2e

package cluster

import (
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// realTime has the settings of a storedBackend that runs an action game. The zero value switches them off.
type realTime struct{ Tick, StoreDelay, Grace, SaveEvery time.Duration }

const (
	tickInterval = 50 * time.Millisecond
	storeDelay   = 30 * time.Millisecond
	shortGrace   = 200 * time.Millisecond
	saveEvery    = 500 * time.Millisecond
)

// Each load of a room emits one of these events at most once.
const (
	goTicked     = "Go has ticked during a commit"
	scriptTicked = "JavaScript has ticked during a commit"
)

// realTimeBackends gives each language both options.
var realTimeBackends = map[string]realTime{
	"b1": {Tick: tickInterval, StoreDelay: storeDelay, SaveEvery: saveEvery},
	"b2": {Tick: tickInterval, StoreDelay: storeDelay, Grace: shortGrace, SaveEvery: saveEvery},
	"b3": {Tick: tickInterval, StoreDelay: storeDelay, Grace: shortGrace},
}

// startTicks counts a room's ticks in its content, which therefore changes during every commit.
func (b *storedBackend) startTicks(r *sdk.Room) {
	if b.Tick == 0 {
		return
	}
	reported := false
	r.Every(b.Tick, func(time.Duration) {
		content, last := r.Data.(roomContent), 0
		if runs := content["ticks"]; len(runs) > 0 {
			last = runs[0][1]
		}
		content.apply("ticks", last+1)
		if _, inFlight := b.created.Load("room-" + r.ID().String()); inFlight && !reported {
			reported = true
			b.emit(event{Op: goTicked, Room: r.ID().String()})
		}
	})
}

// checkTicks proves that the rooms of both SDKs have gone on during their commits.
func (r *rig) checkTicks() {
	ops := []string{goTicked}
	if r.hasScripts() {
		ops = append(ops, scriptTicked)
	}
	for _, op := range ops {
		if r.spec.ticking && r.count(op) == 0 {
			r.t.Errorf("the history lacks the event %q", op)
		}
	}
}
