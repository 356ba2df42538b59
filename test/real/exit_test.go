//go:build e2e

package real

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const exitLogLine = "process has exited"

// The grace period is longer than the test. The killed backend restarts under its name, as under systemd.
//
// Proves rule 19.4.
func TestKilledLocalBackendGetsNoGracePeriod(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node")
	node := harness.NewDev(t, "--grace=1h").Start()
	for _, language := range []string{"go", "js"} {
		for port, addr := range map[string]string{"tunnel": node.Tunnel, "client": "ws://" + node.Client} {
			t.Run(language+" on the "+port+" port", func(t *testing.T) {
				app := harness.NewApp("exit-" + language + "-" + port)
				backends := graceBackend{Tunnel: addr, Secret: app.Secret, Dir: t.TempDir()}
				first := backends.start(t, language, "first")
				ann := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "arena", Token: app.IssueToken(t, node, "ann")})
				shoot := func(want string) {
					ann.SendText(t, "shot")
					ann.Expect(t, want)
					harness.Check(t, ann.Flush(harness.Context(t)))
				}

				shoot("first 1")
				spare := backends.start(t, language, "spare")
				first.Kill()
				shoot("spare 2")
				backends.start(t, language, "first")
				spare.Kill()
				shoot("first 3")
			})
		}
	}
}

// Proves rule 19.4.
func TestKilledLocalAgentGetsNoGracePeriod(t *testing.T) {
	t.Parallel()
	node, app := harness.NewDev(t, "--grace=1h").Start(), harness.NewApp("exit-agent")
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	secret := filepath.Join(t.TempDir(), "app.secret")
	harness.Check(t, os.WriteFile(secret, []byte(app.Secret), 0o600))
	agent := harness.Start(t, "agent", exec.Command(harness.Binary(t), "agent", "--app-secret-file", secret, "--node", node.Tunnel, server.URL), nil)
	harness.WaitFor(t, "the agent to attach", func() bool { return len(node.Backends(app)) == 1 })
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	harness.Check(t, err)
	response, err := sdk.FetchRoom(sdk.FetchConfig{URL: "http://" + node.Client, Secret: sdk.Secret(app.Secret)}, "lobby", req)
	harness.Check(t, err)
	response.Body.Close()

	agent.Kill()
	harness.WaitFor(t, "the agent to be gone", func() bool { return len(node.Backends(app)) == 0 })
	if !strings.Contains(node.Log(), exitLogLine) {
		t.Error("the node has not seen the exit")
	}
}
