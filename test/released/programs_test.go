//go:build e2e

package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// firstPrograms returns a checkout of 06d001e9, and its folder of examples, to which it adds a client.
func firstPrograms(t *testing.T) (checkout, examples string) {
	checkout = testenv.CheckOut(t, "06d001e9")
	examples = filepath.Join(checkout, "sdk/examples")
	harness.Check(t, os.CopyFS(filepath.Join(examples, "client"), os.DirFS("testdata/client")))
	return checkout, examples
}

func startBackend(t *testing.T, path string, n *harness.Node, app harness.App) *harness.Process {
	cmd := exec.Command(path, "-coordinator", n.Tunnel)
	cmd.Env = []string{"APP_SECRET=" + app.Secret}
	return harness.Start(t, filepath.Base(path), cmd, nil)
}

func TestProgramsOfTheFirstReleaseCompileAndRun(t *testing.T) {
	t.Parallel()
	_, examples := firstPrograms(t)
	requireTodaysModule(t, examples)
	bin := t.TempDir()
	run(t, examples, "go", "build", "-trimpath", "-o", bin, "./...")

	n := harness.NewServe(t).Start()
	for backend, want := range map[string][]string{
		"echo": {"42"},
		"game": {"guess a number from 1 to 100", "it was 42, found with 1 guesses"}, // NewState got the number
	} {
		app := harness.NewApp(backend)
		startBackend(t, filepath.Join(bin, backend), n, app)
		harness.WaitFor(t, backend+" to attach", func() bool { return len(n.Backends(app)) > 0 })
		token := app.IssueToken(t, n, "ann")
		room := app.CreateRoom(t, n, token, []byte("42"))
		var lines eventlog.Log[string]
		harness.Start(t, "client", exec.Command(filepath.Join(bin, "client"), "ws://"+n.Client, app.ID, "0"+strings.ToUpper(room), token, "42"), lines.Add)
		for _, want := range append([]string{"connected to the right state: true"}, want...) {
			if got := harness.WaitNext(t, want, &lines); got != want {
				t.Fatalf("with %s, the client prints %q, want %q", backend, got, want)
			}
		}
		for i := 1; backend == "game" && i < 8; i++ { // its Join handler admits eight players
			app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.Client}, Room: room, Token: token}).Expect(t, want[0])
		}
	}
}

const recordingRules = "deploy/alerts/trunkline.deprecated.rules.yml"

// recordedMetrics maps the name of each recording rule to the metric that it reads. Both lack the prefix.
func recordedMetrics(t *testing.T) map[string]string {
	rule := regexp.MustCompile(`(?m)^ +- record: trunkline_(\w+)\n +expr: .*\btrunkline_(\w+)`)
	recorded := map[string]string{}
	for _, m := range rule.FindAllStringSubmatch(readFile(t, root, recordingRules), -1) {
		recorded[m[1]] = m[2]
	}
	return recorded
}

// The rules run in Prometheus's own engine, on one sample of each metric that they read.
func TestRecordingRules(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "promtool")
	rules, err := filepath.Abs(filepath.Join(root, recordingRules))
	harness.Check(t, err)
	var inputs, checks strings.Builder
	for old, current := range recordedMetrics(t) {
		in, out, value := `job="j"`, `job="j"`, "7"
		switch old {
		case "table_instances":
			in, out = in+`,status="live"`, out+`,state="live"`
		case "node_port_aged_total":
			value = "0"
		}
		inputs.WriteString("      - {series: 'trunkline_" + current + "{" + in + "}', values: '7 7'}\n")
		checks.WriteString("      - {expr: trunkline_" + old + ", eval_time: 1m, exp_samples: [{labels: 'trunkline_" + old + "{" + out + "}', value: " + value + "}]}\n")
	}
	dir := t.TempDir()
	test := "rule_files: ['" + rules + "']\ntests:\n  - interval: 1m\n    input_series:\n" + inputs.String() + "    promql_expr_test:\n" + checks.String()
	harness.Check(t, os.WriteFile(filepath.Join(dir, "test.yml"), []byte(test), 0o600))
	run(t, dir, "promtool", "test", "rules", "test.yml")
}
