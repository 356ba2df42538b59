//go:build e2e

package node

import (
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// The backend knows one node, and must learn the client port of the one other node that takes such tunnels.
//
// Proves rule web.16.
func TestATunnelOnTheClientPortFollowsADrain(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	nodes, app := harness.NewCluster(t, 3, harness.NewServe), harness.NewApp("client-port")
	first, closed, next := nodes[0], nodes[1], nodes[2]
	harness.Cluster{first, next}.AddFlags("--client-port-tunnels", "on")
	nodes.Start().WaitHealthy()
	upgrade := http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}
	if status, body := closed.Do(http.MethodGet, "http://"+closed.Client+wire.TunnelPath, upgrade, ""); status != http.StatusForbidden ||
		!strings.Contains(body, "--client-port-tunnels on") {
		t.Errorf("a node with --apps open answered %d %s", status, body)
	}

	backend := app.StartBackend(t, sdk.Handlers{Message: func(_ *sdk.Room, s *sdk.Session, data []byte) { _ = s.Send(data) }}, "ws://"+first.Client)
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + closed.Client}, Room: "hall", Token: app.IssueToken(t, first, "ann")})
	client.SendText(t, "before")
	client.Expect(t, "before")
	_, err := first.CLI("drain", "--admin", "http://"+first.Admin, first.Name)
	harness.Check(t, err)
	if got := harness.WaitNext(t, "the next tunnel", &backend.Attached); got != next.Client {
		t.Errorf("the backend moved to %s, want %s", got, next.Client)
	}
	client.SendText(t, "after")
	client.Expect(t, "after")
	if gaps := client.Gaps.All(); len(gaps) > 0 {
		t.Errorf("the client saw gaps: %v", gaps)
	}
}
