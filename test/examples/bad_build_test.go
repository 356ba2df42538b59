//go:build e2e

package examples

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Each agent has a node of its own, and the clients use all three.
//
// Proves rule processes.8.
func TestRolloutOfABuildThatCannotStartFailsNoJoin(t *testing.T) {
	nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
	nodes.WaitHealthy()
	f := agentFixture{T: t, app: harness.NewApp("bad-build"), agentNode: nodes[0], clientNode: nodes[1]}
	f.flags = []string{"--max-rooms", "30", "--", harness.BuildGo(t, "examples/match"), "--port", "{port}"}
	f.startAgent("ws://127.0.0.1:{port}")
	f.joinMatch("before", "Ann")

	f.agentNode, f.clientNode = nodes[1], nodes[0]
	f.flags = []string{"--max-rooms", "30", "--", "sh", "-c", "exit 78"}
	broken := f.startAgent("ws://127.0.0.1:{port}")

	// An SDK client sends its first message before any process listens.
	token, err := sdk.IssueToken(sdk.Secret(f.app.Secret), sdk.UserToken{User: "Early", Name: "Early"})
	harness.Check(t, err)
	early := f.app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + nodes[0].Client}, Token: token, Room: "early"})
	early.SendText(t, "0")
	if greeting := harness.WaitNext(t, "the greeting", &early.Messages); !strings.HasPrefix(greeting, "Early has joined") {
		t.Fatalf("the greeting is %q", greeting)
	}
	early.Expect(t, "Early: 0 is too low.")

	for i := range 100 {
		f.clientNode = nodes[i%3]
		f.joinMatch(fmt.Sprint("match-", i%25), fmt.Sprint("Player", i)) // fails the test unless a process greets the player
	}
	harness.WaitFor(t, "the broken agent to take no rooms", func() bool { return strings.Contains(broken.Log(), "takes no new rooms") })

	const metric = "trunkline_room_process_recent_agent_faults"
	rules, err := os.ReadFile("../../deploy/alerts/trunkline.rules.yml")
	harness.Check(t, err)
	if !strings.Contains(string(rules), "expr: sum by (job, app, reason) ("+metric+") > 0") {
		t.Error("no alert fires for the metric, with its reason")
	}
	_, metrics := nodes[1].Do("GET", "http://"+nodes[1].Admin+"/metrics", nil, "")
	for line := range strings.Lines(metrics) {
		if strings.HasPrefix(line, metric) && strings.Contains(line, `reason="exit status 78"`) && !strings.HasSuffix(line, " 0\n") {
			return
		}
	}
	t.Errorf("%s does not name the exit status", metric)
}
