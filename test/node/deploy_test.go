//go:build e2e

package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// deployFixture runs an app whose rooms rest at once. A POST sets a room's alarm, and each response names the backend.
type deployFixture struct {
	movesFixture
	alarms eventlog.Log[string] // the names of the backends that have run an alarm
}

func newDeployFixture(t *testing.T) *deployFixture {
	return &deployFixture{movesFixture: movesFixture{nodes: harness.NewCluster(t, 2, harness.NewServe, "--backend-wait", "1s").Start(), app: harness.NewApp("deploys")}}
}

func (f *deployFixture) deploy(t *testing.T, name, version string, bucket store.Bucket) (stop func()) {
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{f.nodes[0].Tunnel}, Plain: true, Secret: sdk.Secret(f.app.Secret), BackendName: name, Version: version,
		Store: bucket, ReleaseAfter: 50 * time.Millisecond,
	}, sdk.Handlers{
		Load: func(*sdk.Room) error {
			if name == "refusing" {
				return &sdk.CloseError{Code: 4100, Reason: "no such auction"}
			}
			return nil
		},
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			if req.Method == http.MethodPost {
				r.SetAlarm(time.Now().Add(5 * time.Second))
			}
			fmt.Fprint(w, name)
		},
		Alarm: func(*sdk.Room, sdk.AlarmInfo) error { f.alarms.Add(name); return nil },
		Save:  func(*sdk.Room) ([]byte, error) { return []byte("auction"), nil },
	})
	harness.Check(t, err)
	stop = harness.Go(t, func(ctx context.Context) { _ = backend.Run(ctx) })
	f.nodes.WaitAll("backend "+name, func(n *harness.Node) bool { return n.Backends(f.app)[name].ID != 0 })
	return stop
}

// expectFetch sends a request to the node that lacks the tunnels. want is the start of the status and the body.
func (f *deployFixture) expectFetch(t *testing.T, method, room, version, want string) {
	t.Helper()
	req, err := http.NewRequestWithContext(harness.Context(t), method, "/", nil)
	harness.Check(t, err)
	cfg := sdk.FetchConfig{URL: "http://" + f.nodes[1].Client, Secret: sdk.Secret(f.app.Secret), BackendVersion: version}
	response, err := sdk.FetchRoom(cfg, room, req)
	harness.Check(t, err)
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	if got := fmt.Sprint(response.StatusCode, " ", string(body)); !strings.HasPrefix(got, want) {
		t.Fatalf("%s of room %s: got %q, want %q", method, room, got, want)
	}
}

func (f *deployFixture) awaitRest(t *testing.T, rooms int) {
	harness.WaitFor(t, "the rooms to rest", func() bool {
		list, err := f.nodes[0].AdminAPI().RestingRooms(harness.Context(t), f.app.ID, "", 100)
		return err == nil && len(list.Rooms) == rooms
	})
}

func (f *deployFixture) awaitOverdue(t *testing.T, reason string) {
	f.nodes.WaitAll("an overdue room", func(n *harness.Node) bool {
		list, err := n.AdminAPI().OverdueRooms(harness.Context(t), f.app.ID, 0)
		return err == nil && len(list.Rooms) == 1 && strings.Contains(list.Rooms[0].Reason, reason)
	})
}

// Proves rule 6.4.
func TestRestingRoomsKeepTheVersionThatARequestRequires(t *testing.T) {
	t.Parallel()
	const rooms = 8
	f, dir := newDeployFixture(t), store.Dir(t.TempDir())
	f.deploy(t, "old", "1", dir)
	f.deploy(t, "new", "2 ü", dir)
	for i := range rooms {
		f.expectFetch(t, http.MethodPost, fmt.Sprint("match-", i), "2 ü", "200 new")
	}
	f.awaitRest(t, rooms)
	f.expect(t, `requires a backend with version "2 ü"`, "rooms", "why", "match-0")
	for i := range rooms / 2 {
		f.expectFetch(t, http.MethodGet, fmt.Sprint("match-", i), "", "200 new")
	}
	for range rooms {
		if got := harness.WaitNext(t, "an alarm", &f.alarms); got != "new" {
			t.Errorf("an alarm has run on backend %s", got)
		}
	}
	player := f.app.Connect(t, sdk.ClientConfig{
		Addrs: []string{"ws://" + f.nodes[0].Client}, Room: "lobby", Token: f.app.IssueToken(t, f.nodes[0], "ann"), BackendVersion: "1",
	})
	player.SendText(t, "hello")
	harness.Check(t, player.Flush(harness.Context(t)))
	f.expectFetch(t, http.MethodGet, "lobby", "2 ü", "409 ")
}

// Proves rule 39.1.
func TestDeployWithTheWrongStoreDestroysNothing(t *testing.T) {
	t.Parallel()
	f, right := newDeployFixture(t), store.Dir(t.TempDir())
	stop := f.deploy(t, "good", "", right)
	f.expectFetch(t, http.MethodPost, "auction", "", "200 good")
	f.awaitRest(t, 1)
	stop()

	stop = f.deploy(t, "typo", "", store.Dir(t.TempDir()))
	f.expectFetch(t, http.MethodGet, "auction", "", `503 {"code":"no_backend","message":"No backend has the room's store`)
	f.awaitOverdue(t, "the room's store")
	f.expect(t, `(?s)other-store.*adopt-store \d+`, "backends")
	f.expect(t, `(?s)players cannot play.*wrong-store.*adopt-store \d+`, "problems")
	f.expect(t, `(?s)ready +yes.*players cannot play.*wrong-store.*adopt-store \d+`, "status")
	f.expect(t, `(?s)"code": "wrong-store".*adopt-store \d+`, "status", "--json")
	f.expect(t, "No backend has its store", "rooms", "why", "auction")
	f.expect(t, "cannot open.*adopt-store", "rooms", "why", "new-room")
	stop()

	stop = f.deploy(t, "rolled-back", "", right)
	if got := harness.WaitNext(t, "the alarm", &f.alarms); got != "rolled-back" {
		t.Errorf("the alarm has run on backend %s", got)
	}
	stop()

	f.deploy(t, "fresh", "", store.Dir(t.TempDir()))
	f.expectFetch(t, http.MethodGet, "auction", "", "503 ")
	f.expect(t, "now loads its rooms", "apps", "adopt-store", "fresh")
	f.expectFetch(t, http.MethodGet, "auction", "", "200 fresh")
}

// Rule 35.10: An operator sees a room that fails to load, and can cancel its reminder.
func TestOperatorCancelsTheReminderOfARoomThatDoesNotLoad(t *testing.T) {
	t.Parallel()
	f, dir := newDeployFixture(t), store.Dir(t.TempDir())
	stop := f.deploy(t, "good", "", dir)
	f.expectFetch(t, http.MethodPost, "auction", "", "200 good")
	f.awaitRest(t, 1)
	stop()
	f.deploy(t, "refusing", "", dir)
	harness.Retry(t, harness.Timeout, func() error {
		if out, _ := f.nodes[0].CLI("rooms", "why", "auction", "--admin", f.nodes[0].Admin); !strings.Contains(string(out), "It fails to load") {
			return fmt.Errorf("rooms why has printed %q", out)
		}
		return nil
	})
	f.expect(t, `(?s)REASON\n\S+ +\S+ +\S`, "rooms", "overdue")
	f.expect(t, "no longer woken", "rooms", "cancel-reminder", "auction")
	f.expect(t, "has no reminder", "rooms", "cancel-reminder", "auction")
	harness.WaitFor(t, "the wakes to end", func() bool {
		list, err := f.nodes[0].AdminAPI().OverdueRooms(harness.Context(t), "", 0)
		return err == nil && list.Total == 0
	})
}
