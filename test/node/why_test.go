//go:build e2e

package node

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestRoomsWhyOutlivesTheOwnerNode(t *testing.T) {
	t.Parallel()
	nodes, app := harness.NewCluster(t, 3, harness.NewDev, "--no-announce-nodes").Start(), harness.NewApp("why")
	asked, owner, edge := nodes[0], nodes[1], nodes[2]
	attach := func(name string, n *harness.Node) *harness.Process {
		return harness.Backend{App: app, Name: name}.Attach(t, n)
	}
	// expect waits until the output of a command matches the pattern.
	expect := func(pattern string, args ...string) {
		t.Helper()
		var out []byte
		harness.Retry(t, 2*harness.Timeout, func() (err error) {
			if out, err = asked.CLI(append(args, "--admin", asked.Admin)...); err == nil && !regexp.MustCompile(pattern).Match(out) {
				err = fmt.Errorf("%v printed no match for %s:\n%s", args, pattern, out)
			}
			return err
		})
		t.Logf("%s", out)
	}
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
	expectWhy(`moved +` + owner.Name + ` .* [\d.]+m?s +the room was moved on command, or followed its players\n\n.*\n\w+ +ann +websocket +` +
		edge.Name + " > " + owner.Name + ` > cut-off +[\d.]+ms \(client`)

	attach("last", asked)
	nodes.WaitHealthy()
	owner.Kill()
	expectWhy("Node " + owner.Name + " is silent")
	expectWhy(`(?s)^Room lobby has been on backend last since \w+ .* Its owner node is ` + asked.Name + `\.\n\nFORMER` +
		`.*crashed.*shut down.*on command[^\n]*\ncut-off +` + owner.Name + ` [^\n]* over [\d.]+m?s +the owner node lost its lease`)
}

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
