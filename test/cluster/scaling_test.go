//go:build e2e

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule operators.3: The [scaling signal](docs/operations/autoscaling.md) counts the waiting clients of all nodes, and outlasts
// their wait. It costs an idle cluster no call.
func TestAppScalesFromZero(t *testing.T) {
	t.Parallel()
	nodes := harness.NewCluster(t, 3, harness.NewServe, "--backend-wait", "1m").Start()
	app := harness.NewApp("shop")
	_, err := nodes[0].AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: app.Secret})
	harness.Check(t, err)
	await := func(want admin.Scaling) {
		t.Helper()
		want.App = app.ID
		for _, n := range nodes {
			harness.Retry(t, harness.Timeout, func() error {
				got, err := n.AdminAPI().WithToken(sdk.Secret(app.Secret)).Scaling(t.Context(), app.ID)
				got.WaitingSessions = min(got.WaitingSessions, 1) // on a slow machine, the client tries again
				if metric := n.Metric("trunkline_scaling_wanted_backends"); got != want || int(metric) != want.WantedBackends {
					return fmt.Errorf("%s reports %+v and the metric %v, want %+v (%v)", n.Name, got, metric, want, err)
				}
				return nil
			})
		}
	}
	await(admin.Scaling{})

	token := app.IssueToken(t, nodes[1], "ann")
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + nodes[1].Client}, Room: "lobby", Token: token})
	created := make(chan error, 1)
	go func() {
		_, err := nodes[2].API(app).Create(t.Context(), token, nil)
		created <- err
	}()
	await(admin.Scaling{WantedBackends: 1, Load: 0.002, WaitingSessions: 1, WaitingCreates: 1})

	secretFile := filepath.Join(t.TempDir(), "secret")
	harness.Check(t, os.WriteFile(secretFile, []byte(app.Secret), 0o600))
	out, err := nodes[0].CLI("apps", "scaling", "--app-secret-file", secretFile, "--admin", nodes[0].Admin)
	if !regexp.MustCompile(`\n1 +0 +0.002 +0 +0 +[1-9] +1 +no\n`).Match(out) {
		t.Errorf("the command printed %q, %v", out, err)
	}

	backend := app.StartBackend(t, sdk.Handlers{}, nodes[0].Tunnel)
	harness.WaitNext(t, "the join", &client.Connects)
	harness.Check(t, <-created)
	await(admin.Scaling{WantedBackends: 1, Load: 0.002, Backends: 1, Capacity: 1000, Rooms: 2})

	client.Stop()
	backend.Stop()
	await(admin.Scaling{})
}
