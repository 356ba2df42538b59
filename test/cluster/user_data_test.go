//go:build e2e

package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// answersOf returns all responses of a node that can name a user.
func answersOf(n *harness.Node, app harness.App, user string) (answers string) {
	for _, path := range []string{"events", "events?format=csv", "disconnects", "apps/" + app.ID + "/users?user=" + user} {
		status, body := n.Do("GET", "http://"+n.Admin+"/v1/"+path, http.Header{}, "")
		if answers += body; status != http.StatusOK {
			return fmt.Sprintf("status %d for %s of %s", status, path, user)
		}
	}
	for _, path := range []string{"/users/", "/" + app.ID + "/users/"} {
		_, body := n.Get(path+user, app.Secret)
		answers += body
	}
	return answers
}

func joinAndLeave(t *testing.T, n *harness.Node, app harness.App, token string) {
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.Client}, Room: "lobby", Token: token})
	harness.WaitNext(t, "the join", &client.Connects)
	client.Stop()
}

func TestUserIsExportedAndDeletedOnEveryNode(t *testing.T) {
	t.Parallel()
	nodes, app := harness.NewCluster(t, 3, harness.NewServe).Start(), harness.NewApp("game")
	first, down := nodes[0], nodes[2]
	app.StartBackend(t, sdk.Handlers{}, first.Tunnel)
	secretFile := filepath.Join(t.TempDir(), "secret")
	harness.Check(t, os.WriteFile(secretFile, []byte(app.Secret), 0o600))
	const name = "Annabel Lee"
	token, user := app.Login(t, down, name)
	for _, n := range nodes {
		joinAndLeave(t, n, app, token)
	}
	bobToken, bob := app.Login(t, first, "Bob")
	joinAndLeave(t, first, app, bobToken)

	nodes.WaitAll("the user's data in the export", func(n *harness.Node) bool {
		var export struct {
			admin.UserData
			Events []admin.Event
		}
		out, err := n.CLI("users", "export", "--admin", n.Admin, "--app-secret-file", secretFile, "--", user)
		harness.Check(t, err)
		harness.Check(t, json.Unmarshal(out, &export))
		left := slices.DeleteFunc(export.Events, func(e admin.Event) bool { return e.Kind != admin.EventLeft })
		return export.Login != nil && export.Login.Name == name && len(export.Disconnects) == 3 && len(left) == 3
	})

	down.Stop()
	_, err := first.CLI("users", "delete", "--yes", "--admin", first.Admin, "--app-secret-file", secretFile, "--", user)
	harness.Check(t, err)
	down.Start()
	// A later login at the restarted node shows that its earlier records have had their chance to spread.
	_, later := app.Login(t, down, "Cleo")
	for _, n := range nodes {
		harness.Retry(t, time.Minute, func() error {
			_, login := n.Get("/users/"+later, "")
			answers := answersOf(n, app, user)
			if !strings.Contains(login, "Cleo") || !strings.Contains(answers, ","+bob+",Bob,") {
				return fmt.Errorf("%s lacks the other users", n.Name)
			}
			if strings.Contains(answers, user) || strings.Contains(answers, name) {
				return fmt.Errorf("%s still has the user: %s", n.Name, answers)
			}
			return nil
		})
	}
}
