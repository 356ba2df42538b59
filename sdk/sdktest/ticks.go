package sdktest

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/internal/stepping"
)

// Tick runs n ticks of a room's fastest [sdk.Room.Every], and its slower ones when they are due. Each gets exactly its interval as the
// elapsed time. It needs Config.ManualTicks. The players' earlier messages are handled first, and Tick waits until the ticks' messages
// have reached the players and the room is committed.
//
// It returns the number of ticks, which is below n if the room has stopped its loops or left the backend. It ends the test if the room has
// no loop to begin with.
func (a *App) Tick(room string, n int) (ticks int) {
	a.t.Helper()
	if !a.cfg.ManualTicks {
		a.t.Fatal("sdktest: tick: the ticks run by themselves; set Config.ManualTicks")
	}
	if n < 0 {
		a.t.Fatalf("sdktest: tick: the number of ticks must not be negative, got %d", n)
	}

	for _, p := range a.players {
		p.flush()
	}

	b := a.backend()
	var loaded *sdk.Room
	a.Do(room, func(r *sdk.Room) { loaded = r })
	if len(b.runningLoops(loaded)) == 0 {
		a.t.Fatalf("sdktest: tick: room %q has no game loop; call Room.Every in a handler, such as Load", room)
	}

	for ; ticks < n; ticks++ {
		loops := b.runningLoops(loaded)
		if len(loops) == 0 {
			break
		}
		a.journal.await(fmt.Sprintf("a tick of room %q", room), func() error { loops.tick(); return nil })
		a.deliver() // after each tick, because a burst of unreliable messages would be dropped
	}

	if loaded.Context().Err() == nil {
		// An empty Do waits until the ticks' changes are committed. It is skipped if the room has left, because it would reload the room.
		a.Do(room, func(*sdk.Room) {})
	} else {
		a.journal.until(fmt.Sprintf("room %q to leave", room), func() bool { return b.goneRooms[loaded] })
	}
	return ticks
}

// gameLoop is a call of Room.Every under Config.ManualTicks, whose ticks only App.Tick runs.
type gameLoop struct {
	stepping.Loop
	waited time.Duration // the room's time since the loop was last due; only gameLoops.tick uses it
}

// gameLoops are the loops of one room, in the order of their start. sdk/js/backend/testing/ticks.js is its twin.
type gameLoops []*gameLoop

// tick advances the room's time by the shortest interval of its loops, and runs each loop that is due. A slower loop runs in the tick that
// is nearest to its own time.
func (loops gameLoops) tick() {
	step := slices.MinFunc(loops, func(a, b *gameLoop) int { return cmp.Compare(a.Interval, b.Interval) }).Interval
	for _, loop := range loops {
		loop.waited += step
		if loop.waited < loop.Interval-step/2 {
			continue
		}
		loop.waited -= loop.Interval
		loop.Step()
	}
}

// takeOverLoop is the backend's stepping.Driver. It records each new call of Room.Every, so that App.Tick can run its ticks.
func (b *backend) takeOverLoop(room any, loop stepping.Loop) {
	r := room.(*sdk.Room)
	b.journal.update(func() { b.loops[r] = append(b.loops[r], &gameLoop{Loop: loop}) })
}

// runningLoops drops a room's stopped loops, and returns the others. It returns a copy, so that a loop which a tick starts waits for the
// next tick.
func (b *backend) runningLoops(r *sdk.Room) (running gameLoops) {
	b.journal.update(func() {
		b.loops[r] = slices.DeleteFunc(b.loops[r], func(loop *gameLoop) bool { return loop.Context.Err() != nil })
		running = slices.Clone(b.loops[r])
	})
	return running
}
