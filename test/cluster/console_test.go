//go:build e2e

package cluster

import (
	"bufio"
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// waitForLive reads a new live stream until done returns true.
func waitForLive(t *testing.T, client *http.Client, n *harness.Node, what string, done func(admin.Live) bool) (live admin.Live) {
	t.Helper()
	r, err := http.NewRequestWithContext(harness.Context(t), "GET", "http://"+n.Admin+"/v1/live", nil)
	harness.Check(t, err)
	resp, err := client.Do(r)
	harness.Check(t, err)
	defer func() { _ = resp.Body.Close() }()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: ")); ok {
			live = admin.Live{}
			harness.Check(t, json.Unmarshal(data, &live))
			if done(live) {
				return live
			}
		}
	}
	t.Fatalf("the stream ended without %s: status %d, last event %+v", what, resp.StatusCode, live)
	return live
}

func logInWithCommand(t *testing.T, n *harness.Node, secret string) (*http.Client, error) {
	file := filepath.Join(t.TempDir(), "secret")
	harness.Check(t, os.WriteFile(file, []byte(secret), 0o600))
	link, err := n.CLI("console", "--admin", n.Admin, "--app-secret-file", file)
	if err != nil {
		return nil, err
	}
	base, code, _ := strings.Cut(strings.TrimSpace(string(link)), "#once=")
	jar, _ := cookiejar.New(nil)
	client := &http.Client{Jar: jar, Transport: n.HTTPClient().Transport}
	resp, err := client.Post(base+"v1/console/login", "application/json", strings.NewReader(`{"code": "`+code+`"}`))
	harness.Check(t, err)
	return client, resp.Body.Close()
}

func TestLiveStreamShowsTheWholeCluster(t *testing.T) {
	t.Parallel()
	nodes, app := harness.NewCluster(t, 2, harness.NewServe, "--region", "eu").Start(), harness.NewApp("game")
	first, second := nodes[0], nodes[1]
	operator := first.OperatorClient()
	backend := app.StartBackend(t, sdk.Handlers{}, first.Tunnel)
	app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + second.Client}, Room: "The lobby", Token: app.IssueToken(t, second, "ann")})
	hasSession := func(live admin.Live) bool {
		return len(live.Rooms) == 1 && live.Rooms[0].Name == "The lobby" && live.Rooms[0].Sessions == 1 &&
			len(live.Backends) == 1 && live.Backends[0].Sessions == 1 && live.Samples[len(live.Samples)-1].SessionsByRegion["eu"] == 1
	}
	before := waitForLive(t, operator, first, "the other node's session, position and link", func(live admin.Live) bool {
		return hasSession(live) && live.Nodes[1].Position != nil && slices.Contains(live.Links, admin.LiveLink{From: "n1", To: "n2", Connected: true})
	})

	if _, err := logInWithCommand(t, first, "an unknown secret"); err == nil || !strings.Contains(err.Error(), "no app has the secret") {
		t.Errorf("login with an unknown secret: %v", err)
	}
	developer, err := logInWithCommand(t, first, app.Secret)
	harness.Check(t, err)
	if live := waitForLive(t, developer, first, "the app's session", hasSession); len(live.Links) > 0 {
		t.Errorf("an app sees the links %v", live.Links)
	}

	app.StartBackend(t, sdk.Handlers{}, first.Tunnel)
	backend.Stop()
	waitForLive(t, operator, first, "the move of the room", func(live admin.Live) bool {
		return hasSession(live) && live.Rooms[0].Backend != before.Rooms[0].Backend
	})
	waitForLive(t, operator, first, "the new backend among the past events", func(live admin.Live) bool {
		return slices.ContainsFunc(live.Events, func(e admin.LiveEvent) bool {
			return e.Text == "Backend "+live.Backends[0].BackendName+" connected to node n1."
		})
	})
	second.Kill()
	waitForLive(t, operator, first, "the failure of the node", func(live admin.Live) bool { return live.Nodes[1].Status != admin.NodeLive })
}
