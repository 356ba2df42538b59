package sdktest_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/sdktest"
	"github.com/trunkline-edge/trunkline/wire"
)

const frame = time.Second / 30

var manual = sdktest.Config{ManualTicks: true}

// walker returns handlers whose room adds each message to a position, and 1 in each tick. It then calls after with the position.
func walker(after func(r *sdk.Room, position int, elapsed time.Duration)) sdk.Handlers {
	return sdk.Handlers{
		Load: func(r *sdk.Room) error {
			r.Data, _ = strconv.Atoi(string(r.Saved()))
			r.Every(frame, func(elapsed time.Duration) {
				r.Data = r.Data.(int) + 1
				after(r, r.Data.(int), elapsed)
			})
			return nil
		},
		Save: func(r *sdk.Room) ([]byte, error) { return fmt.Append(nil, r.Data), nil },
		Message: func(r *sdk.Room, _ *sdk.Session, data []byte) {
			n, err := strconv.Atoi(string(data))
			if err != nil {
				panic("no number")
			}
			r.Data = r.Data.(int) + n
		},
	}
}

func announce(r *sdk.Room, position int, elapsed time.Duration) {
	r.BroadcastUnreliable(fmt.Append(nil, position, " after ", elapsed))
}

func received(p *sdktest.Player) string { return strings.Join(p.Received(), ", ") }

func TestTicksAreExactAndSurviveACrash(t *testing.T) {
	t.Parallel()
	app := start(t, walker(announce), sdktest.Config{ManualTicks: true, Backend: sdk.BackendConfig{SaveEvery: time.Hour}})
	ann, bob, eve := app.Join("room", "ann"), app.Join("room", "bob"), app.Join("other", "eve")
	bob.Drop()
	ann.Post("10")
	ann.PostUnreliable("100")
	expect(t, app.Tick("room", 2), 2)
	expect(t, received(ann), "111 after 33.333333ms, 112 after 33.333333ms")
	app.Crash()
	bob.Reconnect()
	app.Tick("room", 1)
	expect(t, received(bob), "113 after 33.333333ms")
	expect(t, received(eve), "")
}

func TestTicksRunInAKindOfRoom(t *testing.T) {
	t.Parallel()
	app := start(t, sdk.Handlers{Kinds: map[string]sdk.Handlers{"match": walker(announce)}}, manual)
	ann := app.Join("match:1", "ann")
	ann.PostUnreliable("10")
	app.Tick("match:1", 1)
	app.Crash()
	app.Tick("match:1", 1)
	expect(t, received(ann), "11 after 33.333333ms, 12 after 33.333333ms")
}

func TestTicksLoseNoUnreliableMessage(t *testing.T) {
	t.Parallel()
	app := start(t, walker(func(r *sdk.Room, _ int, _ time.Duration) { r.BroadcastUnreliable(make([]byte, 8000)) }), manual)
	ann := app.Join("room", "ann")
	app.Tick("room", 200)
	expect(t, len(ann.Received()), 200)
}

func TestSlowerLoopsRunWhenTheyAreDue(t *testing.T) {
	t.Parallel()
	var frames int
	var seconds []string
	app := start(t, sdk.Handlers{Load: func(r *sdk.Room) error {
		stop := r.Every(frame, func(time.Duration) { frames++ })
		r.Every(time.Second, func(elapsed time.Duration) {
			seconds = append(seconds, fmt.Sprint(frames, " ", elapsed))
			if len(seconds) == 2 {
				stop()
			}
		})
		return nil
	}}, manual)
	app.Tick("room", 29)
	expect(t, len(seconds), 0)
	app.Tick("room", 32)
	expect(t, strings.Join(seconds, ", "), "30 1s, 60 1s, 60 1s")
}

func TestTicksEndWithTheirRoom(t *testing.T) {
	t.Parallel()
	app := start(t, walker(func(r *sdk.Room, position int, _ time.Duration) {
		r.Broadcast(fmt.Append(nil, position))
		switch position {
		case 2:
			r.Release()
		case 3:
			r.Delete()
		}
	}), manual)
	ann := app.Join("room", "ann")
	expect(t, app.Tick("room", 100), 2)
	expect(t, received(ann), "1, 2")
	expect(t, app.Tick("room", 100), 1)
	expect(t, received(ann), "1, 2, 3")
	expect(t, ann.Closed().Code, wire.Code(4000))
	app.Crash()
	app.Do("room", func(r *sdk.Room) { expect(t, r.Data.(int), 0) })
}

func TestTicksRunByThemselvesByDefault(t *testing.T) {
	t.Parallel()
	app := start(t, walker(announce), sdktest.Config{})
	ann := app.Join("room", "ann")
	expect(t, strings.Contains(ann.Next(), " after "), true)
}

func TestTickExplainsItsFailures(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		handlers sdk.Handlers
		cfg      sdktest.Config
		n        int
		want     string
	}{
		{walker(announce), sdktest.Config{}, 1, "set Config.ManualTicks"},
		{walker(announce), manual, -1, "must not be negative"},
		{sdk.Handlers{}, manual, 1, `room "room" has no game loop`},
		{walker(func(*sdk.Room, int, time.Duration) { panic("fell over") }), manual, 1, `Every of room "room" has failed: fell over`},
	} {
		inner := &failingTest{TB: t}
		inner.run(func() { start(inner, test.handlers, test.cfg).Tick("room", test.n) })
		if !inner.failed || !strings.Contains(inner.output, test.want) {
			t.Errorf("want a failure like %s, got:\n%s", test.want, inner.output)
		}
	}
}
