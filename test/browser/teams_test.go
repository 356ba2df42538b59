//go:build e2e

package browser

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

const (
	teamsExample = "../../examples/teams"
	secondsLeft  = `Number($("#score").textContent.match(/(\d+) s left/)[1])`
)

func TestTeamsExamplePassesItsOwnTests(t *testing.T) { runExampleScript(t, teamsExample, "test") }

func TestFriendsPlayTheTeamsExampleThroughAKill(t *testing.T) {
	runExampleScript(t, teamsExample, "build")
	node := harness.NewLocalDev(t, "--hold=44s", "--static", teamsExample+"/public").Start() // a busy machine is slow to start a backend
	url, store := "http://"+node.Client, t.TempDir()
	start := func(name string, args ...string) *harness.Process {
		cmd := exec.Command("node", append([]string{"--import", "tsx"}, args...)...)
		cmd.Dir, cmd.Env = teamsExample, append(os.Environ(), "NODE_URL="+url, "APP_SECRET="+harness.DevApp.Secret, "STORE_DIR="+store)
		return harness.Start(t, name, cmd, nil)
	}
	backend := start("backend", "server/main.ts")
	harness.WaitFor(t, "the backend to attach", func() bool { return strings.Contains(backend.Log(), "attached to") })
	start("bots", "bots.ts", "2")

	browser := harness.StartBrowser(t)
	ann, eve := browser.OpenWindow(t, url), browser.OpenWindow(t, url)
	eve.AllowFailedRequests = true // a spectator's stream ends with its backend
	ann.WaitUntil(`$("#party").onclick`)
	ann.Click("#party", "")
	bob := browser.OpenWindow(t, ann.WaitUntil(`!$("#invite").hidden && $("#invite a").href`))
	eve.WaitUntil(`/^Watch [^,]+, [^,]+, Bot \d, Bot \d$/.test($("#live").textContent)`)
	eve.Click("#live button", "Watch")
	tabs := []*harness.Tab{ann, bob, eve}
	for _, tab := range tabs {
		tab.WaitText("#score", "s left")
	}

	before := ann.WaitUntil(secondsLeft)
	backend.Kill()
	start("backend", "server/main.ts")
	for _, tab := range tabs {
		tab.WaitUntil(secondsLeft + ` < ` + before + ` - 2 && !$("#notice").textContent`)
	}
}
