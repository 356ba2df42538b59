package main

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestInstanceWaitSetsBackendWaitFromEverySource(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "trunkline.yaml", "instance-wait: 7s\n", 0o600)
	for _, c := range []struct {
		args string
		env  []string
	}{
		{"--instance-wait 7s", nil},
		{"--instance-wait=7s", []string{"TRUNKLINE_BACKEND_WAIT", "1s"}},
		{"", []string{"TRUNKLINE_INSTANCE_WAIT", "7s"}},
		{"", []string{"TRUNKLINE_INSTANCE_WAIT", "1s", "TRUNKLINE_BACKEND_WAIT", "7s"}},
		{"--backend-wait 7s", []string{"TRUNKLINE_INSTANCE_WAIT", "1s"}},
		{"--config " + file, nil},
	} {
		g, _, err := parseArgs(t, newTestCLI("", c.env...), strings.Fields("serve "+c.args)...)
		if got := time.Duration(g.Serve.BackendWait); err != nil || got != 7*time.Second {
			t.Errorf("%q with %q: --backend-wait is %v, %v", c.args, c.env, got, err)
		}
	}
	term := newTestCLI("", "TRUNKLINE_INSTANCE_WAIT", "7s")
	want := "trunkline: warning: TRUNKLINE_INSTANCE_WAIT is deprecated; use TRUNKLINE_BACKEND_WAIT\n"
	if status := runCLI(t, term, "config", "check", "--for", "dev"); status != exitOK || term.err.String() != want {
		t.Errorf("status %d: %s", status, term.err.String())
	}
}

func TestHelpHidesDeprecatedNames(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"--help", "serve --help", "apps create --help", "demo --help", "completion bash", "man"} {
		term := newTestCLI("")
		runCLI(t, term, strings.Fields(args)...)
		for _, name := range []string{"instance", "states", " bench", "Deprecated"} {
			if out := term.out.String(); out == "" || strings.Contains(out, name) {
				t.Errorf("trunkline %s is empty or shows %q", args, name)
			}
		}
	}
}

func TestDeprecatedCommandsAndRoutesHaveTheirFields(t *testing.T) {
	t.Parallel()
	n := startNode(t, "dev")
	startEcho(t, n)
	n.expectEcho(t, "hi\n", "ab")
	route := func(path string) string {
		_, body := fetch(t, httpClient, n.adminURL()+path)
		return body
	}
	verb := func(args string) string { return n.mustRun(t, "", strings.Fields(args)...) }
	for want, outputs := range map[string][]string{
		`"storeId": "store-1"`: {verb("instances --json"), verb("states --json"), verb("where ab --json"), route("/v1/instances")},
		`"stateId": "ab"`:      {verb("states --json"), verb("where ab --json"), route("/v1/states?limit=1"), route("/v1/states/00AB")},
		`"states": 1`:          {verb("status --json"), verb("instances --json"), route("/v1/status")},
		`"state": "live"`:      {verb("members --json"), route("/v1/members")},
		`"maxStates": 5`:       {verb("apps create --max-states 5 --json"), verb("apps list --json"), route("/v1/apps")},
		"STATE  APP":           {verb("states")},
	} {
		for _, output := range outputs {
			if !strings.Contains(output, want) {
				t.Errorf("%s is missing in %s", want, output)
			}
		}
	}
}

func TestRequestsMaySetMaxStates(t *testing.T) {
	t.Parallel()
	n := startNode(t, "dev")
	var app admin.App
	for _, c := range []struct {
		method, body string
		want         int
	}{
		{"POST", `{"settings":{"name":"a","maxStates":5}}`, 5},
		{"PATCH", `{"maxStates":6}`, 6},
		{"PATCH", `{"maxStates":7,"maxRooms":6}`, 6},
		{"PATCH", `{"maxStates":7,"maxRooms":8}`, 8},
		{"PATCH", `{"greeting":true}`, 8},
	} {
		req, _ := http.NewRequest(c.method, strings.TrimSuffix(n.adminURL()+"/v1/apps/"+app.ID, "/"), strings.NewReader(c.body))
		req.Header.Set("Content-Type", "application/json")
		resp, err := httpClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		err = json.NewDecoder(resp.Body).Decode(&app)
		_ = resp.Body.Close()
		if err != nil || resp.StatusCode/100 != 2 || app.Settings.MaxRooms != c.want || app.Settings.Name != "a" {
			t.Fatalf("%s %s: %s, %+v, %v", c.method, c.body, resp.Status, app.Settings, err)
		}
	}
}

func TestBenchArgumentsAreTranslated(t *testing.T) {
	t.Parallel()
	got := benchArgs("/bin/t", acceptSingleDashes(strings.Fields("bench echo -conns 5 -tls -h --json"))[1:])
	if want := strings.Fields("echo --binary /bin/t --conns 5 --transport=legacy-tls -h --json"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBenchNamesTheCommandOfABenchmarkInTheSource(t *testing.T) {
	t.Parallel()
	term := newTestCLI("")
	if status := runCLI(t, term, "bench", "table", "-rounds", "1"); status == exitOK || !strings.Contains(term.err.String(), "go test ./placement") {
		t.Errorf("status %d: %s", status, term.err.String())
	}
}

func TestDemoAcceptsFlagsWithOneDash(t *testing.T) {
	t.Parallel()
	term := newTestCLI("")
	if status := runCLI(t, term, "demo", "-json", "-rooms", "0"); status != exitUsage || !strings.Contains(term.err.String(), "invalid --rooms 0") {
		t.Errorf("status %d: %s", status, term.err.String())
	}
}
