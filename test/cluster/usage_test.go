//go:build e2e

package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 31.1.
func TestUsageOfADeadNodeSurvives(t *testing.T) {
	t.Parallel()
	nodes, app := harness.NewCluster(t, 3, harness.NewServe).Start(), harness.NewApp("game")
	nodes.WaitHealthy()
	leader := nodes.WaitLeader()
	victim, other := nodes.Running(leader)[0], nodes.Running(leader)[1]
	app.StartBackend(t, sdk.Handlers{}, leader.Tunnel)
	ann := app.Connect(t, sdk.ClientConfig{
		Addrs: []string{"ws://" + victim.Client, "ws://" + other.Client}, InOrder: true, Room: "lobby", Token: app.IssueToken(t, victim, "ann"),
	})
	harness.WaitNext(t, "the join", &ann.Connects)
	var silent []admin.Silence
	awaitStory := func(n *harness.Node, want ...string) {
		t.Helper()
		harness.Retry(t, 30*time.Second, func() error {
			list, err := n.AdminAPI().Events(t.Context(), admin.EventQuery{User: "ann", Kinds: []string{"joined", "resumed", "left"}})
			var got []string
			for _, e := range list.Events {
				got = append(got, e.Kind+" at "+e.NodeID)
			}
			if silent = list.Silent; !slices.Equal(got, want) {
				return fmt.Errorf("the story is %q (%v), want %q", got, err, want)
			}
			return nil
		})
	}
	awaitStory(leader, "joined at "+victim.Name)
	checkJoins := func() {
		t.Helper()
		harness.Retry(t, 30*time.Second, func() error {
			usage, err := leader.AdminAPI().Usage(t.Context(), admin.UsageQuery{Metrics: []string{"joins"}, By: "node"})
			if s := usage.Series; len(s) != 1 || s[0].Label != victim.Name || *s[0].Total != 1 {
				return fmt.Errorf("the joins are %+v (%v), want one at %s", s, err, victim.Name)
			}
			return nil
		})
	}
	checkJoins() // the query also makes the leader copy the totals
	victim.Kill()
	awaitStory(other, "joined at "+victim.Name, "resumed at "+other.Name)
	if len(silent) != 1 || silent[0].NodeID != victim.Name {
		t.Errorf("the silent nodes are %+v, want %s", silent, victim.Name)
	}
	checkJoins()
}

func TestNodeWithUsageOffServesClientsAndSaysSo(t *testing.T) {
	t.Parallel()
	n, app := harness.NewServe(t, "--usage", "off").Start(), harness.NewApp("game")
	app.StartBackend(t, sdk.Handlers{}, n.Tunnel)
	ann := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.Client}, Room: "lobby", Token: app.IssueToken(t, n, "ann")})
	harness.WaitNext(t, "the join", &ann.Connects)
	if _, err := n.AdminAPI().Events(t.Context(), admin.EventQuery{}); err == nil || !strings.Contains(err.Error(), "--usage off") {
		t.Errorf("got %v, want an error that names the flag", err)
	}
}

func TestCloseReasonOfABackendIsNotRecorded(t *testing.T) {
	t.Parallel()
	n, app := harness.NewServe(t).Start(), harness.NewApp("game")
	codes := map[string]wire.Code{"ann": 1009, "bob": 4999}
	app.StartBackend(t, sdk.Handlers{Join: func(_ *sdk.Room, s *sdk.Session) error {
		return &sdk.CloseError{Code: codes[s.User()], Reason: "checkmate"}
	}}, n.Tunnel)
	for user := range codes {
		app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.Client}, Room: "lobby", Token: app.IssueToken(t, n, user)})
		harness.Retry(t, 30*time.Second, func() error {
			list, err := n.AdminAPI().Events(t.Context(), admin.EventQuery{User: user, Kinds: []string{"left"}})
			if len(list.Events) == 0 || strings.Contains(list.Events[0].Reason, "checkmate") {
				return fmt.Errorf("%s has the events %+v (%v), want an end without the backend's text", user, list.Events, err)
			}
			return nil
		})
	}
}
