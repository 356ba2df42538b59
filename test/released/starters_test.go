//go:build e2e

package released

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

const actionTutorial = "docs/build/action-tutorial.md"

// Proves rule 29.1.
func TestStartersOfTheLastReleaseWork(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node", "npm")
	testenv.CountsMessages(t)
	checkout := upgradedCheckout(t)
	run(t, checkout, "go", "build", "-trimpath", "-ldflags=-s -w", "./cmd/trunkline")
	oldTrunkline := filepath.Join(checkout, "trunkline")

	for _, template := range []string{"four-in-a-row", "shooter"} {
		t.Run(template, func(t *testing.T) {
			t.Parallel()
			m := newProject(t, oldTrunkline, template)
			m.run(`vite build --ssr server/main.ts --outDir old/server; bundle-players old`)

			m.runOnline("trunkline upgrade")
			applyEdits(t, m.dir, projectEdits)
			applyEdits(t, m.dir, templateEdits[template])
			m.run("npm test; npm run build; bundle-players dist")

			playOnANewCluster(m)
			playThroughAnUpgrade(m, oldTrunkline)
		})
	}
	t.Run("action tutorial", func(t *testing.T) {
		t.Parallel()
		m := newProject(t, oldTrunkline, "four-in-a-row")
		m.runOnline("trunkline upgrade")
		applyEdits(t, m.dir, projectEdits)
		playActionTutorial(m, codeBlocks(t, checkout))
	})
}

// newProject returns a machine in a project that the last release has created.
func newProject(t *testing.T, oldTrunkline, template string) *machine {
	m := newMachine(t, absolute(t, "testdata/bin"), "node_modules/.bin", absolute(t, root+"/sdk/js/node_modules/.bin"))
	m.env = append(m.env, "TEMPLATE="+template)
	m.runOnline(oldTrunkline + " new . --template $TEMPLATE; npm install")
	return m
}

const gameSecret = "a-secret-of-the-game-0123456789abcdef"

// A deployment runs a game as its compose.yaml does, but with a directory for a store.
type deployment struct {
	*machine
	data string
}

func newDeployment(m *machine) deployment {
	d := deployment{m, m.TempDir()}
	m.run("mkdir " + d.data + "/rooms")
	return d
}

func (d deployment) serve(trunkline string) {
	d.startNode("TRUNKLINE_DECLARE_APP_SECRET=" + gameSecret + " " + trunkline +
		" serve --tls off --client-addr :8080 --declare-app game --data-dir " + d.data + "/node")
}

func (d deployment) startBuild(dir string) *program {
	return d.startBackend("NODE_URL=http://localhost:8080 APP_SECRET=" + gameSecret + " STORE_DIR=" + d.data + "/rooms node " + dir + "/server/main.js")
}

func (d deployment) startPlayers(dir string) *program {
	return d.start("node --experimental-websocket " + dir + "/players.mjs " + wire.AppIDOf(gameSecret).String())
}

func playOnANewCluster(m *machine) {
	d := newDeployment(m)
	d.serve("trunkline")
	backend := d.startBuild("dist")
	players := d.startPlayers("dist")
	players.send("play").expect("played round 1")

	players.Stop()
	backend.Stop()
	m.node.Stop()
}

// The players keep the last release's client throughout.
func playThroughAnUpgrade(m *machine, oldTrunkline string) {
	d := newDeployment(m)
	d.serve(oldTrunkline)
	oldBackend := d.startBuild("old")
	players := d.startPlayers("old")
	players.send("play").expect("played round 1")

	m.node.Stop()
	players.send("play")
	d.serve("trunkline")
	players.expect("played round 2")

	d.startBuild("dist")
	oldBackend.Terminate()
	players.send("play").expect("played round 3")
	harness.Check(m, oldBackend.Wait())
	players.send("play").expect("played round 4")
}

func playActionTutorial(m *machine, blocks []block) {
	m.run("find server web -type f ! -name store.ts ! -name settings.ts -delete")
	for _, b := range blocks {
		if b.page == actionTutorial && strings.HasSuffix(b.file, ".html") {
			writeFile(m.T, filepath.Join(m.dir, "index.html"), b.text)
		} else if b.page == actionTutorial {
			writeFile(m.T, filepath.Join(m.dir, b.file), b.text)
		}
	}
	m.run("npm test; tsc")

	m.start("node --import tsx dev.ts").expect("The backend is process")
	harness.Retry(m, harness.Timeout, func() error {
		return m.command(m.host, `trunkline backends --json | grep -q '"connected": *true'`).Run()
	})

	const hasOwnSquare = `new Uint32Array($("canvas").getContext("2d").getImageData(0, 0, 500, 500).data.buffer).includes(0xff00ff00)`
	page := m.openPage("http://localhost:5173/")
	page.AllowHints = true // from Vite
	page.WaitUntil(hasOwnSquare)
}
