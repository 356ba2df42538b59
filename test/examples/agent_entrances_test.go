//go:build e2e

package examples

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule 41.1: The agent refuses a token if a rule finds another room in what the server would receive, and an exclusive route
// closes `/room/` and `/agent/`.
//
// The agent's node differs from the client's, which alone has the token.
func TestTokenOpensOnlyItsRoomAtEveryEntrance(t *testing.T) {
	t.Parallel()
	const host = "Host: docs.example.com"
	nodes := harness.NewCluster(t, 2, harness.NewDev).Start()
	f := agentFixture{t, harness.DevApp, nodes[0], nodes[1], harness.NewIP(), nil}
	f.startAgent(f.serveHTTP("", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "content of ", r.URL.Path) }).URL)
	setRoute := func(exclusive bool) {
		route := admin.RouteRequest{Host: "docs.example.com", Rules: []string{"path:/docs/{room}", "query:doc"}, Exclusive: exclusive}
		_, err := f.clientNode.AdminAPI().SetRoute(harness.Context(t), f.app.ID, route)
		harness.Check(t, err)
	}
	setRoute(false)
	token, err := sdk.IssueToken(sdk.Secret(f.app.Secret), sdk.UserToken{User: "ann", Room: "mine"})
	harness.Check(t, err)
	bearer, shared := "Authorization: Bearer "+token, "Host: "+f.clientNode.Client

	f.expectResponse(f.begin("GET", "/docs/mine", "", host, bearer), 200, "content of /docs/mine")
	f.expectResponse(f.begin("GET", "/room/mine/docs/mine", "", shared, bearer), 200, "content of /docs/mine")
	f.expectResponse(f.begin("GET", "/room/mine/health", "", shared, bearer), 200, "content of /health")
	f.expectResponse(f.begin("GET", "/room/mine/docs/plan", ""), 200, "content of /docs/plan") // with a token for all rooms
	for target, at := range map[string]string{
		"/docs/plan": host, "/docs/mine?doc=plan": host, "/room/mine/docs/plan": shared, "/room/mine?DOC=plan": shared,
	} {
		f.expectResponse(f.begin("GET", target, "", at, bearer), 403, "")
		f.expectResponse(f.upgrade(target, at, bearer), 403, "")
	}

	setRoute(true)
	f.expectResponse(f.begin("GET", "/room/mine/docs/mine", "", shared, bearer), 403, "")
	f.expectResponse(f.begin("GET", "/docs/mine", "", host, bearer), 200, "content of /docs/mine")
}
