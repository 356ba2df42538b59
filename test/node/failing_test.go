//go:build e2e

package node

import (
	"bufio"
	"errors"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 30.2.
func TestEveryNodeShowsAFailingRoomUntilItWorks(t *testing.T) {
	t.Parallel()
	nodes, app := harness.NewCluster(t, 3, harness.NewDev, "--no-announce-nodes").Start(), harness.NewApp("failing")
	owner, edge := nodes[1], nodes[2]
	var isMended atomic.Bool
	failUnlessMended := func() {
		if !isMended.Load() {
			panic(errors.New("a bug"))
		}
	}
	app.StartBackend(t, sdk.Handlers{Load: func(r *sdk.Room) error {
		switch r.Name() {
		case "bad:load":
			failUnlessMended()
		case "bad:tick":
			r.Every(20*time.Millisecond, func(time.Duration) { failUnlessMended() })
		}
		return nil
	}}, owner.Tunnel)
	for _, room := range []string{"bad:load", "bad:tick", "good:room"} {
		app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + edge.Client}, Room: room, Token: app.IssueToken(t, edge, "ann")})
	}

	for _, n := range nodes {
		expectOutput(t, n, `bad:load .* failing .* load-fails\n`, "rooms")
		expectOutput(t, n, `bad:tick .* failing .* every-fails\n`, "rooms")
		expectOutput(t, n, `good:room .* running .* -\n`, "rooms")
		expectOutput(t, n, `It is failing: it cannot be loaded, last at `, "rooms", "why", "bad:load")
		expectOutput(t, n, `It is failing: the handler "every" fails after each load`, "rooms", "why", "bad:tick")
	}
	harness.WaitFor(t, "both rooms in the metric", func() bool { return owner.Metric("trunkline_failing_rooms") == 2 })

	isMended.Store(true)
	for _, n := range nodes {
		expectOutput(t, n, `bad:load .* running .* -\n`, "rooms")
		expectOutput(t, n, `bad:tick .* running .* -\n`, "rooms")
	}
}

func TestEveryNodeNamesAFailingOrHungFunction(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node")
	nodes, app := harness.NewCluster(t, 2, harness.NewDev, "--no-announce-nodes").Start(), harness.NewApp("tracked")
	edge, owner := nodes[0], nodes[1]
	backend := harness.Start(t, "backend", exec.Command("node", "testdata/tracked.mjs", owner.Tunnel, app.Secret), nil)
	t.Cleanup(func() { backend.Kill() })
	harness.WaitFor(t, "the backend", func() bool { return len(edge.Backends(app)) == 1 })
	in := func(room string) sdk.ClientConfig {
		return sdk.ClientConfig{Addrs: []string{"ws://" + edge.Client}, Room: room, Token: app.IssueToken(t, edge, "ann")}
	}
	app.Connect(t, in("bad:hang"))
	app.Connect(t, in("bad:load"))
	recovering, leaving := app.Connect(t, in("bad:view")), app.Connect(t, in("bad:leaves"))

	expectOutput(t, edge, `bad:view .* failing .* match.view-fails\n`, "rooms")
	expectOutput(t, edge, `bad:load .* match.migrate-fails\n`, "rooms")
	expectOutput(t, edge, `bad:hang .* match.buy-hangs\n`, "rooms")
	expectOutput(t, edge, `(?s)"match.view" keeps throwing.*in its handler "match.view"`, "rooms", "why", "bad:view")
	expectOutput(t, edge, `"match.migrate" throws when the room loads`, "rooms", "why", "bad:load")
	expectOutput(t, edge, `slow-handler.*"match.buy" has not returned`, "rooms", "why", "bad:hang")
	expectInOverview(t, edge, `"function":"match.buy"`)
	harness.WaitFor(t, "the metrics", func() bool {
		return owner.Metric("trunkline_failing_rooms") == 3 && owner.Metric("trunkline_hung_rooms") == 1
	})

	recovering.SendText(t, "repair")
	leaving.SendText(t, "release")
	expectOutput(t, edge, `bad:view .* running .* -\n`, "rooms")
	harness.WaitFor(t, "two rooms to recover", func() bool { return owner.Metric("trunkline_failing_rooms") == 1 })

	idle := app.Connect(t, in("bad:idle"))
	expectOutput(t, edge, `bad:idle .* failing .* match.view-fails\n`, "rooms")
	idle.Stop()
	expectOutput(t, edge, `bad:idle .* resting .* match.view-fails\n`, "rooms")
	harness.WaitFor(t, "the unloaded room in the metric", func() bool { return owner.Metric("trunkline_failing_rooms") == 2 })
	backend.Kill()
	harness.WaitFor(t, "the report to end with its backend", func() bool { return owner.Metric("trunkline_failing_rooms") <= 1 })
}

func expectInOverview(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	client := n.OperatorClient()
	client.Timeout = harness.Timeout
	resp, err := client.Get("http://" + n.Admin + "/v1/live")
	harness.Check(t, err)
	defer resp.Body.Close()
	for events, line := bufio.NewReader(resp.Body), ""; !strings.Contains(line, text); {
		line, err = events.ReadString('\n')
		harness.Check(t, err)
	}
}

func TestFailureOfTheFirstSaveIsNotBlamedOnLoad(t *testing.T) {
	t.Parallel()
	n, app := harness.NewDev(t).Start(), harness.NewApp("first-save")
	cfg := sdk.BackendConfig{Addrs: []string{n.Tunnel}, Plain: true, Secret: sdk.Secret(app.Secret), Store: store.Dir(t.TempDir())}
	backend, err := sdk.NewBackend(cfg, sdk.Handlers{
		Load: func(*sdk.Room) error { return nil },
		Save: func(*sdk.Room) ([]byte, error) { return nil, errors.New("a bug") },
	})
	harness.Check(t, err)
	ended := make(chan error, 1)
	go func() { ended <- backend.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	harness.WaitFor(t, "the backend", func() bool { return len(n.Backends(app)) == 1 })

	app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.Client}, Room: "bad:save", Token: app.IssueToken(t, n, "ann")})
	expectOutput(t, n, `It is failing: the handler "save" fails`, "rooms", "why", "bad:save")
}

func TestEveryNodeCallsARoomByItsNameAndKeepsItText(t *testing.T) {
	t.Parallel()
	const name = "bag:\x1b[2J\nann"
	nodes, app := harness.NewCluster(t, 3, harness.NewDev, "--no-announce-nodes").Start(), harness.NewApp("named")
	owner := nodes[1]
	harness.Backend{App: app, Name: "first"}.Attach(t, owner)
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + owner.Client}, Room: name, Token: app.IssueToken(t, owner, "ann")})
	client.SendText(t, "hello")
	harness.WaitNext(t, "a reply", &client.Messages)
	harness.Backend{App: app, Name: "second"}.Attach(t, owner)

	appID, err := wire.ParseAppID(app.ID)
	harness.Check(t, err)
	roomID, err := wire.RoomOf(appID, name)
	harness.Check(t, err)
	id, quoted := roomID.String(), regexp.QuoteMeta(strconv.Quote(name))
	for _, n := range nodes {
		expectOutput(t, n, `\n`+id+` +`+quoted+` `, "rooms")
		expectOutput(t, n, `\n`+id+` +`+quoted+` `, "where", id)
		expectOutput(t, n, `^Room `+quoted+` has been on backend first`, "rooms", "why", id)
		expectOutput(t, n, `Room `+quoted+` was assigned to backend first\.\n`, "events", "--kind", "room-assigned")
	}
	expectOutput(t, nodes[0], `\n`+id+` +`+quoted+` `, "drain", "first", "--dry-run")
	expectOutput(t, owner, `^moved room `+quoted+` from first to second`, "rooms", "move", id, "--to", "second", "--discard-state")
	logged := regexp.MustCompile(`an operator moved a room.*` + id + `.*roomName.{1,3}bag:\\`)
	harness.WaitFor(t, "the name in the log", func() bool { return logged.MatchString(owner.Log()) })
}
