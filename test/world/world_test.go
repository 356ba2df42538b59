//go:build e2e

package world

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestMain(m *testing.M) {
	if !slices.Contains(os.Args, BackendCommand) {
		harness.Main(m)
		return
	}
	if err := RunBackend(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// startWorld calls t.Parallel.
func startWorld(t *testing.T, stretch int) *World {
	t.Parallel()
	return newWorld(t, Config{Stretch: stretch})
}

func newWorld(t *testing.T, config Config) *World {
	testenv.NeedTools(t, "node")
	faultnet.New(t, 0, "probe") // skips the test if this machine cannot make a network
	config.Binary = harness.Binary(t)
	config.Script = "testdata/backend.mjs"
	w, err := Start(t.Context(), config)
	harness.Check(t, err)
	t.Cleanup(func() {
		w.Close()
		for _, r := range w.Regions() {
			if t.Failed() {
				t.Logf("log of %s:\n%s", r.Name, r.Node.Tail())
			}
		}
	})
	return w
}

// startApp starts a backend in each of the regions. The one in IAD is written in JavaScript.
func startApp(t *testing.T, w *World, regions ...*Region) (*App, map[*Region]Backend) {
	t.Helper()
	app, err := w.NewApp(t.Context())
	harness.Check(t, err)
	backends := map[*Region]Backend{}
	for _, r := range regions {
		sdk := Go
		if r == w.IAD {
			sdk = JavaScript
		}
		backends[r], err = app.StartBackend(t.Context(), r, sdk)
		harness.Check(t, err)
	}
	return app, backends
}

func join(t *testing.T, app *App, r *Region, room string) *Player {
	t.Helper()
	p, err := app.Join(t.Context(), r, room)
	harness.Check(t, err)
	return p
}

func checkBackend(t *testing.T, what, got string, want *Region) {
	t.Helper()
	if got != want.Name {
		t.Errorf("%s is in %s, want %s", what, got, want.Name)
	}
}

// Rule 45.8: All of that holds across three regions with real packets.
func TestRoomsLandAtTheirCreatorOrInTheNearestRegion(t *testing.T) {
	w := startWorld(t, 1)
	everywhere, _ := startApp(t, w, w.Regions()...)
	for _, r := range w.Regions() {
		checkBackend(t, "a named room of "+r.Name, join(t, everywhere, r, NewRoomName()).Place().Backend, r)
		checkBackend(t, "a created room of "+r.Name, join(t, everywhere, r, "").Place().Backend, r)
	}
	// Several rooms, because chance or the backends' load would put every second one into the right region.
	notInSydney, _ := startApp(t, w, w.FRA, w.IAD)
	for range 4 {
		checkBackend(t, "a named room without a local backend", join(t, notInSydney, w.SYD, NewRoomName()).Place().Backend, w.IAD)
		checkBackend(t, "a created room without a local backend", join(t, notInSydney, w.SYD, "").Place().Backend, w.IAD)
	}
}

func TestTypedMatchRunsNearItsPlayersAndNotItsLobby(t *testing.T) {
	w := startWorld(t, 1)
	app, err := w.NewApp(t.Context())
	harness.Check(t, err)
	for _, r := range w.Regions() {
		_, err := app.StartBackend(t.Context(), r, TypedRooms)
		harness.Check(t, err)
	}
	for _, r := range []*Region{w.FRA, w.SYD} { // the first players open the lobby
		played, err := app.PlayTyped(t.Context(), r, 1)
		harness.Check(t, err)
		checkBackend(t, "a match of players in "+r.Name, played.Backends[0], r)
	}
}

// Proves rule 45.8.
func TestAlarmWakesARoomWhereItRan(t *testing.T) {
	w := startWorld(t, 1)
	app, backends := startApp(t, w, w.Regions()...)
	rooms := map[string]*Region{}
	for _, r := range []*Region{w.IAD, w.SYD, w.IAD, w.SYD} { // the leader is in FRA
		p := join(t, app, r, NewRoomName())
		harness.Check(t, p.SetAlarm(t.Context()))
		rooms[p.Place().Room] = r
		p.Leave()
	}
	for room, home := range rooms {
		harness.WaitFor(t, "the room to rest", func() bool { return backends[home].HasPrinted("released", room) })
		var woken string
		harness.WaitFor(t, "the alarm", func() bool {
			for r, b := range backends {
				if b.HasPrinted("alarm", room) {
					woken = r.Name
				}
			}
			return woken != ""
		})
		checkBackend(t, "a woken room of "+home.Name, woken, home)
	}
}

// Proves rule 45.8.
func TestBackendsAndPlayersAreHomeAfterARollingRestart(t *testing.T) {
	w, ctx := startWorld(t, 1), t.Context()
	app, _ := startApp(t, w, w.Regions()...)
	players := map[*Region]*Player{}
	for _, r := range w.Regions() {
		players[r] = join(t, app, r, NewRoomName())
	}
	harness.Check(t, w.RestartNodes(ctx))
	for r, p := range players {
		harness.Check(t, WaitFor(ctx, "the backend of "+r.Name, func() error { return app.CheckAtHome(ctx, r.Node, r) }))
		harness.Check(t, WaitFor(ctx, "the player of "+r.Name, func() error {
			_, err := p.Ping(ctx)
			if at := p.Place(); err == nil && (at.Node != r.Name || at.Backend != r.Name) {
				err = fmt.Errorf("she plays at %+v", at)
			}
			return err
		}))
		checkBackend(t, "a new room of "+r.Name, join(t, app, r, NewRoomName()).Place().Backend, r)
	}
}

// The tests below count round trips. A busy machine only adds time, so they take the best of several tries, and twice the real distances.

func timeEntry(t *testing.T, app *App, r *Region, room string) time.Duration {
	t.Helper()
	took, err := app.TimeEntry(t.Context(), r, room)
	harness.Check(t, err)
	return took
}

// Rule distance.2: The first player on a link waits for no handshake.
//
// Each pair of regions has only one first player, and so offers one try.
func TestFirstPlayerOnALinkWaitsNoLongerThanTheSecond(t *testing.T) {
	w := startWorld(t, 2)
	app, _ := startApp(t, w, w.Regions()...)
	for _, r := range w.Regions() {
		join(t, app, r, "at-"+r.Name)
	}
	time.Sleep(SettleTime) // any sign that a link is open would depend on how nodes open it
	var extra []float64
	for _, pair := range [][2]*Region{{w.SYD, w.FRA}, {w.IAD, w.SYD}, {w.FRA, w.IAD}} {
		from, room := pair[0], "at-"+pair[1].Name
		first := timeEntry(t, app, from, room)
		later := min(timeEntry(t, app, from, room), timeEntry(t, app, from, room))
		extra = append(extra, float64(first-later)/float64(w.RoundTrip(from, pair[1])))
	}
	t.Logf("the first players waited %.2f more round trips", extra)
	if slices.Min(extra) > 0.5 {
		t.Error("want none")
	}
}

// Proves rule distance.1.
func TestNewRoomCostsOneTripToTheLeaderAndOneToItsQuorum(t *testing.T) {
	w := startWorld(t, 2)
	app, _ := startApp(t, w, w.SYD)
	join(t, app, w.SYD, "running")
	toLeader, toQuorum := w.RoundTrip(w.SYD, w.FRA), w.RoundTrip(w.FRA, w.IAD)
	running, named, created := time.Hour, time.Hour, time.Hour
	for range 8 {
		running = min(running, timeEntry(t, app, w.SYD, "running"))
		named = min(named, timeEntry(t, app, w.SYD, NewRoomName()))
		created = min(created, timeEntry(t, app, w.SYD, ""))
	}
	harness.Check(t, w.CheckLeader(t.Context(), w.FRA))
	for kind, took := range map[string]time.Duration{"named": named - running, "created": created - running} {
		t.Logf("a %s room adds %v; the leader is %v away, and its quorum %v", kind, took, toLeader, toQuorum)
		if took < toLeader || took >= toLeader+2*toQuorum { // a third round trip would be at least as long as that to the quorum
			t.Errorf("a %s room does not cost these two round trips", kind)
		}
	}
}
