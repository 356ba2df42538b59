//go:build e2e

package node

import (
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// nodeExample returns the Node.js example from docs/build/logins.md.
func nodeExample(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/build/logins.md")
	harness.Check(t, err)
	found := regexp.MustCompile("(?s)```js\n(.*?)```").FindSubmatch(page)
	if found == nil {
		t.Fatal("docs/build/logins.md has no example for Node")
	}
	return string(found[1])
}

// An app's own server can issue tokens. Every node accepts such a token until its signing secret is removed.
func TestAppIssuesItsOwnTokens(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node")
	nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
	operator := nodes[0].AdminAPI()
	made, err := operator.CreateApp(t.Context(), admin.CreateAppRequest{})
	harness.Check(t, err)
	added, err := operator.AddSecret(t.Context(), made.ID, admin.AddSecretRequest{})
	harness.Check(t, err)
	issue := func(secret string) string {
		token, err := sdk.IssueToken(sdk.Secret(secret), sdk.UserToken{App: made.ID, User: "ann", Data: map[string]int{"team": 1}})
		harness.Check(t, err)
		return token
	}
	first, second := issue(made.Secret), issue(added.Secret)
	status := func(n *harness.Node, token string) int {
		status, _ := n.Get("/"+made.ID+"/users/unknown", token)
		return status
	}
	cmd := exec.Command("node", "--input-type=module", "-e", nodeExample(t)+`console.log(token)`)
	cmd.Dir = "../../sdk/js/backend" // Node.js lets code inside a package import that package by name
	cmd.Env = append(os.Environ(), "APP_SECRET="+made.Secret)
	out, err := cmd.Output()
	harness.Check(t, err)
	accepted := []string{first, second, strings.TrimSpace(string(out))}
	for _, n := range nodes {
		for _, token := range accepted {
			harness.WaitFor(t, "the node to accept the token", func() bool { return status(n, token) == http.StatusNotFound })
		}
	}
	harness.Check(t, operator.RemoveSecret(t.Context(), made.ID, made.Secrets[0]))
	for _, n := range nodes {
		harness.WaitFor(t, "the node to refuse tokens of the removed secret", func() bool { return status(n, first) == http.StatusUnauthorized })
		if got := status(n, second); got != http.StatusNotFound {
			t.Errorf("token of the remaining secret: status %d", got)
		}
	}
}
