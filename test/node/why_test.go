//go:build e2e

package node

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule operators.1: [`rooms why`](docs/operations/troubleshooting.md) names the cause and the pause of each change of backend,
// even after the former owner node has died. It names a node that does not respond.
func TestRoomsWhyOutlivesTheOwnerNode(t *testing.T) {
	t.Parallel()
	nodes, app := harness.NewCluster(t, 3, harness.NewDev, "--no-announce-nodes").Start(), harness.NewApp("why")
	asked, owner, edge := nodes[0], nodes[1], nodes[2]
	attach := func(name string, n *harness.Node) *harness.Process {
		return harness.Backend{App: app, Name: name}.Attach(t, n)
	}
	expect := func(pattern string, args ...string) { t.Helper(); expectOutput(t, asked, pattern, args...) }
	expectWhy := func(pattern string) { t.Helper(); expect(pattern, "rooms", "why", "lobby") }

	crashing := attach("crashing", owner)
	ann := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + edge.Client}, Room: "lobby", Token: app.IssueToken(t, edge, "ann")})
	ann.SendText(t, "hello")
	harness.WaitNext(t, "a reply", &ann.Messages)

	stopping := app.StartBackend(t, sdk.Handlers{}, owner.Tunnel)
	crashing.Kill()
	expectWhy(`crashing +` + owner.Name + ` .* [\d.]+m?s +the backend crashed or lost its connection`)
	attach("moved", owner)
	stopping.Stop()
	expectWhy(`[\d.]+m?s +the backend shut down`)
	attach("cut-off", owner)
	expect("moved room", "rooms", "move", "lobby", "--to", "cut-off", "--discard-state")
	expectWhy(`moved +` + owner.Name + ` .* [\d.]+m?s +the room was moved on command, went to its home or its players, or left an unhealthy backend\n\n.*\n\w+ +ann +websocket +` +
		edge.Name + " > " + owner.Name + ` > cut-off +[\d.]+ms \(client`)

	attach("last", asked)
	nodes.WaitHealthy()
	owner.Kill()
	expectWhy("Node " + owner.Name + " is silent")
	expectWhy(`(?s)^Room lobby has been on backend last since \w+ .* Its owner node is ` + asked.Name + `\.\n\nFORMER` +
		`.*crashed.*shut down.*on command[^\n]*\ncut-off +` + owner.Name + ` [^\n]* over [\d.]+m?s +the owner node lost its lease`)
}

// Proves rule operators.1.
func TestRoomsWhyExplainsAReleasedRoom(t *testing.T) {
	t.Parallel()
	n, app := harness.NewDev(t).Start(), harness.NewApp("why-released")
	created := make(chan *sdk.Room, 1)
	app.StartBackend(t, sdk.Handlers{NewRoom: func(r *sdk.Room, _ string, _ []byte) error { created <- r; return nil }}, n.Tunnel)
	id := createRooms(t, n, app, 1)[0]
	(<-created).Release()
	harness.WaitFor(t, "the room to leave the table", func() bool { return len(n.Rooms(app)) == 0 })
	why, err := n.AdminAPI().ExplainRoom(t.Context(), admin.Filter{Room: id})
	if err != nil || why.Room.Status != "removed" || len(why.Assignments) != 1 || why.Assignments[0].Cause != admin.CauseReleased {
		t.Errorf("the explanation is %+v, error %v", why, err)
	}
	if _, err := n.AdminAPI().ExplainRoom(t.Context(), admin.Filter{Room: "never", App: app.ID}); err == nil {
		t.Error("the node explained a room that never existed")
	}
}

// Rule 30.2: Every node names a failed handler, and none has the exception's text.
func TestEveryNodeNamesAFailedHandlerAndAGoneBackend(t *testing.T) {
	t.Parallel()
	nodes, app := harness.NewCluster(t, 3, harness.NewDev, "--no-announce-nodes").Start(), harness.NewApp("why-failed")
	owner, edge := nodes[1], nodes[2]
	backend := app.StartBackend(t, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			if r.Name() == "broken" {
				panic("secret-move")
			}
			return nil
		},
		Message: func(*sdk.Room, *sdk.Session, []byte) { panic("secret-move") },
		Error:   func(*sdk.Room, sdk.Failure) sdk.Recovery { return sdk.Reload },
	}, owner.Tunnel)
	join := func(room string) *harness.Client {
		return app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + edge.Client}, Room: room, Token: app.IssueToken(t, edge, "ann")})
	}
	join("lobby").SendText(t, "secret-move")
	join("broken")
	for _, n := range nodes {
		expectOutput(t, n, `(?s)Its handler "message" failed on backend \S+ at \w+ .*CAUSE\n[^\n]* the handler "message" failed\n`, "rooms", "why", "lobby")
		expectOutput(t, n, `Its handler "load" failed`, "rooms", "why", "broken")
	}
	expectOutput(t, nodes[0], `left backend \S+, because the handler "message" failed`, "events", "--kind", "room-unassigned")
	expectOutput(t, nodes[0], `had left \S+, because the handler "message" failed`, "events", "--kind", "moved")
	for _, path := range []string{"/v1/rooms/lobby/why", "/v1/rooms/broken/why", "/v1/events", "/v1/disconnects"} {
		if status, body := owner.Do("GET", "http://"+owner.Admin+path, nil, ""); status != 200 || strings.Contains(body, "secret-move") {
			t.Errorf("GET %s: %d %s", path, status, body)
		}
	}

	id := createRooms(t, owner, app, 1)[0]
	backend.Stop()
	expectOutput(t, edge, `\nIts backend \S+ has shut down in order\.\n`, "rooms", "why", id)
	expectOutput(t, edge, `\n`+id+` .* stopped .* -\n`, "rooms", "list")

	other := harness.NewApp("why-killed")
	killed := harness.Backend{App: other, Name: "killed"}.Attach(t, owner)
	id = createRooms(t, owner, other, 1)[0]
	killed.Kill()
	expectOutput(t, edge, `\nIts backend killed is gone\.\n`, "rooms", "why", id)
	expectOutput(t, edge, `\n`+id+` .* backend-gone\n`, "rooms", "list")
}

func TestRoomThatCannotLoadCostsNoCommitForEachRequest(t *testing.T) {
	t.Parallel()
	const requests = 100
	n, app := harness.NewDev(t).Start(), harness.NewApp("why-load")
	app.StartBackend(t, sdk.Handlers{
		Load:    func(*sdk.Room) error { return context.DeadlineExceeded },
		Request: func(*sdk.Room, http.ResponseWriter, *http.Request, sdk.Caller) {},
	}, n.Tunnel)
	header := http.Header{"Authorization": {"Bearer " + app.IssueToken(t, n, "ann")}}
	before := n.Metric("trunkline_raft_commit_index")
	for range requests {
		n.Do(http.MethodPost, "http://"+n.Client+"/room/broken/", header, "")
	}
	if commits := n.Metric("trunkline_raft_commit_index") - before; commits > requests/2 {
		t.Errorf("%d requests have caused %v commits", requests, commits)
	}
	expectOutput(t, n, `Its handler "load" failed`, "rooms", "why", "broken")
}

// Proves rule 35.6.
func TestRoomsWhyShowsTheNextAlarm(t *testing.T) {
	t.Parallel()
	nodes, app := harness.NewCluster(t, 2, harness.NewDev).Start(), harness.NewApp("why-alarm")
	asked, owner := nodes[0], nodes[1]
	at, created := time.Date(2100, 1, 2, 3, 4, 5, 0, time.Local), make(chan *sdk.Room, 1)
	cfg := sdk.BackendConfig{Addrs: []string{owner.Tunnel}, InOrder: true, Plain: true, Secret: sdk.Secret(app.Secret), Store: store.Dir(t.TempDir())}
	backend, err := sdk.NewBackend(cfg, sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, _ []byte) error { created <- r; return r.SetAlarm(at) },
		Load:    func(*sdk.Room) error { return nil },
		Save:    func(*sdk.Room) ([]byte, error) { return []byte("content"), nil },
		Alarm:   func(*sdk.Room, sdk.AlarmInfo) error { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- backend.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	nodes.WaitAll("the backend", func(n *harness.Node) bool { return len(n.Backends(app)) == 1 })
	expect := func(pattern string, args ...string) { t.Helper(); expectOutput(t, asked, pattern, args...) }
	id := createRooms(t, owner, app, 1)[0]
	expect(`has been on backend .*\nIts next alarm is at 2100-01-02 03:04:05 \(in \w+\)\.\n`, "rooms", "why", id)
	expect(`^ROOM +APP +ALARM\n$`, "rooms", "--resting")
	if err := (<-created).Release(); err != nil {
		t.Fatal(err)
	}
	expect(`(?s)has been resting since .*\nIts next alarm is at 2100-01-02 03:04:05 .*the backend released the room`, "rooms", "why", id)
	expect(id+` +\w+ +2100-01-02 03:04:05\n$`, "rooms", "--resting")
	expect(id+` +\w+ +resting`, "where", id)
}

// expectOutput waits until the output of a command matches the pattern.
func expectOutput(t *testing.T, n *harness.Node, pattern string, args ...string) {
	t.Helper()
	var out []byte
	harness.Retry(t, 2*harness.Timeout, func() (err error) {
		if out, err = n.CLI(append(args, "--admin", n.Admin)...); err == nil && !regexp.MustCompile(pattern).Match(out) {
			err = fmt.Errorf("%v printed no match for %s:\n%s", args, pattern, out)
		}
		return err
	})
	t.Logf("%s", out)
}
