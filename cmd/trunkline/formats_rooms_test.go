package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// storedApps are named after the SDK that has written their rooms.
var storedApps = []string{"go", "js"}

// farAlarm is the alarm of the rooms "resting" and "held", in Unix milliseconds.
const farAlarm = "5000000000000"

func (n releasedNode) checkRoutesAndReminders(t *testing.T) {
	t.Helper()
	routes, err := n.api.Routes(t.Context(), "")
	testenv.Check(t, err)
	checkSameJSON(t, "routes", routes.Routes, n.files.Routes)
	resting, err := n.api.RestingRooms(t.Context(), "", "", admin.MaxPage)
	testenv.Check(t, err)
	checkSameJSON(t, "resting rooms", resting.Rooms, n.files.Resting)
}

// checkAppsKeepTheirStores attaches backends with empty stores, which the table must tell from those that have the rooms.
func (n releasedNode) checkAppsKeepTheirStores(t *testing.T) {
	t.Helper()
	for _, app := range storedApps {
		secret := formats.Secret(app)
		stop := testenv.Go(t, formats.Backend{Tunnel: n.ports.Tunnel[0], Secret: secret, Store: t.TempDir()}.Run)
		backends := func(ctx context.Context) ([]admin.Backend, error) {
			return n.api.Backends(ctx, wire.AppIDOf(secret).String())
		}
		pollAdmin(t, "a backend of "+app+" with another store", backends, func(list []admin.Backend) bool {
			return slices.ContainsFunc(list, func(b admin.Backend) bool { return b.OtherStore })
		})
		_ = stop() // reports the cancellation
	}
}

func checkSameJSON[T any](t *testing.T, what string, got, want []T) {
	t.Helper()
	gotText, _ := json.Marshal(got)
	wantText, _ := json.Marshal(want)
	if len(want) == 0 || string(gotText) != string(wantText) {
		t.Errorf("%s:\n got %s\nwant %s", what, gotText, wantText)
	}
}

// The current Go SDK continues the rooms that each released SDK has stored.
func TestStoredRoomsOfEveryReleaseContinue(t *testing.T) {
	t.Parallel()
	checkStoredRoomsContinue(t, startGoBackend)
}

func checkStoredRoomsContinue(t *testing.T, start func(*testing.T, formats.Backend)) {
	for _, release := range formats.Releases {
		if release.Level < 3 { // sdk/store has the rooms of 0.2.0
			continue
		}
		t.Run(release.Commit, func(t *testing.T) {
			t.Parallel()
			f := formats.Unpack(t, release.Commit)
			n := startReleased(t, f, f.Path("data"))
			for _, app := range storedApps {
				start(t, formats.Backend{Tunnel: n.ports.Tunnel[0], Secret: formats.Secret(app), Store: f.Path("stores", app)})
				n.adoptClaimedStore(t, release, app)
			}
			for _, app := range storedApps {
				n.checkStoredApp(t, release, app, f.Path("stores", app))
			}
		})
	}
}

// adoptClaimedStore follows an upgrade step. In two stores of 0.8.0, a killed backend has left a claim from before the recovery,
// which looks like another cluster's running backend.
func (n releasedNode) adoptClaimedStore(t *testing.T, release formats.Release, app string) {
	t.Helper()
	if release.Minor != 8 || app != "go" && app != "js-postgres" {
		return
	}
	id := wire.AppIDOf(formats.Secret(app)).String()
	backends := func(ctx context.Context) ([]admin.Backend, error) { return n.api.Backends(ctx, id) }
	isForeign := func(b admin.Backend) bool { return b.Connected && b.StoreProblem == admin.StoreForeign }
	list := pollAdmin(t, "the claimed store to be rejected", backends, func(list []admin.Backend) bool { return slices.ContainsFunc(list, isForeign) })
	_, err := n.api.AdoptStore(t.Context(), id, admin.AdoptStoreRequest{Backend: fmt.Sprint(list[slices.IndexFunc(list, isForeign)].ID)})
	testenv.Check(t, err)
}

func startGoBackend(t *testing.T, b formats.Backend) { testenv.Go(t, b.Run) }

func (n releasedNode) checkStoredApp(t *testing.T, release formats.Release, app, storeName string) {
	t.Helper()
	secret := formats.Secret(app)
	token, err := sdk.IssueToken(sdk.Secret(secret), sdk.UserToken{User: "ann", App: wire.AppIDOf(secret).String()})
	testenv.Check(t, err)
	n.waitForOverdueAlarm(t, app)
	n.checkStoredRooms(t, app, token)
	if release.Level >= 4 {
		n.checkStoredPlayer(t, app, token)
	}
	if release.Level >= 5 {
		b := formats.Backend{Secret: secret, Store: storeName}
		n.checkStoredHome(t, b)
		n.checkStoredPosts(t, app, token, b)
	}
	if release.Minor >= 9 {
		n.checkStoredDeadLetter(t, app)
	}
}

// checkStoredPlayer returns to the room "playing". Only the stored list of players tells the backend to wait for this one alone.
func (n releasedNode) checkStoredPlayer(t *testing.T, app, token string) {
	t.Helper()
	messages := make(chan string, 1)
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"ws://" + n.ports.Client[0]}, App: wire.AppIDOf(formats.Secret(app)).String(), Room: "playing", Token: token,
		OnMessage: func(data []byte) { messages <- string(data) },
	})
	testenv.Check(t, err)
	testenv.Go(t, client.Run)
	select {
	case got := <-messages:
		if got != "rejoined" {
			t.Errorf("the player of %s got %q, want rejoined", app, got)
		}
	case <-time.After(time.Minute):
		t.Errorf("the backend of %s has not recognized its stored player", app)
	}
}

// waitForOverdueAlarm sends no request, so only the stored reminder can load the room.
func (n releasedNode) waitForOverdueAlarm(t *testing.T, app string) {
	t.Helper()
	id := wire.AppIDOf(formats.Secret(app)).String()
	resting := func(ctx context.Context) (admin.RoomList, error) {
		return n.api.RestingRooms(ctx, id, "", admin.MaxPage)
	}
	pollAdmin(t, "the overdue alarm of "+app, resting, func(l admin.RoomList) bool {
		return !slices.ContainsFunc(l.Rooms, func(r admin.Room) bool { return r.Room == "due" })
	})
}

func (n releasedNode) checkStoredRooms(t *testing.T, app, token string) {
	t.Helper()
	for _, c := range []struct{ method, target, body, want, alarm, replayed string }{
		{"POST", "/rooms/resting?alarm=" + farAlarm, "order", "message;order;", farAlarm, "true"},
		{"POST", "/rooms/held?alarm=" + farAlarm, "order", "order;", farAlarm, "true"},
		{"GET", "/rooms/resting", "", "message;order;release;", farAlarm, ""},
		{"GET", "/?room=held", "", "order;", farAlarm, ""},
		{"GET", "/rooms/due", "", "order;release;retry 0;", "", ""},
		{"GET", "/rooms/failed", "", "order;retry 1;", "", ""},
		{"GET", "/rooms/deleted", "", "", "", ""},
		{"POST", "/rooms/held", "new", "order;new;", farAlarm, ""},
	} {
		req, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+n.ports.Client[0]+c.target, strings.NewReader(c.body))
		testenv.Check(t, err)
		req.Host = app + ".example.com"
		req.Header.Set("Authorization", "Bearer "+token)
		req.Header.Set("Idempotency-Key", "key-"+c.body)
		resp, err := httpClient.Do(req)
		testenv.Check(t, err)
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		testenv.Check(t, err)
		got := []string{resp.Status, string(body), resp.Header.Get("Alarm"), resp.Header.Get("Idempotent-Replayed")}
		if want := []string{"200 OK", c.want, c.alarm, c.replayed}; !slices.Equal(got, want) {
			t.Errorf("%s %s%s: got %q, want %q", c.method, req.Host, c.target, got, want)
		}
	}
}
