//go:build e2e

package packages

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const tutorial = "build/tutorial.md"

func TestTutorialLeadsFromAnEmptyFolderThroughASecondDeployment(t *testing.T) {
	t.Parallel()
	user := startReleaseRegistry(t).newUser(t)
	user.run(strings.TrimSuffix(blockOf(t, tutorial, "npm create"), "npm run dev\n"))
	game := user.in("my-game")
	site := startSite(game)
	first := site.build()
	renameField(game) // before the match, whose clock would run during a slow build
	second := site.build()

	// Each player has a host of her own, because the windows of one origin are one user.
	browser, hosts := harness.StartBrowser(t), []*staticHost{startHost(t, first), startHost(t, first)}
	backend := site.startBackend(first)
	ann, bob := browser.OpenStarter(t, hosts[0].url), browser.OpenStarter(t, hosts[1].url)
	match := ann.Pair(bob)
	checkFitsPhone(bob)
	site.checkInspectionIsOff(match)
	ann.Drop(0, 0)
	bob.Drop(1, 1)

	// This move never leaves the browser, so only the page can keep it through the reload.
	testenv.CountsMessages(t)
	ann.WaitDiscs(2)
	ann.WaitUntil(`WebSocket.prototype.send = () => {}`)
	ann.Drop(2, 0)
	ann.Reload()
	bob.Drop(3, 1)

	// Two other players get the new page before the new backend runs, so they have to wait.
	inviter, earlyHost := browser.OpenStarter(t, startHost(t, first).url), startHost(t, second)
	inviter.Click("nav button", "Invite a friend")
	eve := browser.OpenStarter(t, earlyHost.url+inviter.WaitUntil(`location.hash`))
	earlyHost.checkWaitsWithoutReload(eve)
	joeHost := startHost(t, second)
	joe := browser.OpenStarter(t, joeHost.url)
	joe.Click("nav button", "Find me a match")
	joe.WaitUntil(`$("nav").textContent.includes("Updating the game")`)
	joe.WaitUntil(`globalThis.newPage = true`)
	joeHost.release.Store(&first) // as in a rollback
	joe.WaitUntil(`!globalThis.newPage`)
	joe.WaitText("nav button", "Find me a match")

	// The match is finished on the old page, although Ann's host already has the new one.
	ann.WaitDiscs(4)
	for _, player := range []harness.StarterWindow{ann, bob} {
		player.WaitUntil(`globalThis.oldPage = true`)
	}
	backend.Stop()
	ann.Drop(4, 0)
	site.startBackend(second)
	eve.WaitText("main .seat1", "(you)")
	hosts[0].release.Store(&second)
	bob.Drop(5, 1)
	ann.Drop(6, 0)
	ann.WaitDiscs(7)
	bob.WaitDiscs(7)
	ann.WaitUntil(`globalThis.oldPage && $("h2").textContent === "You win"`)
	bob.WaitUntil(`globalThis.oldPage && $("h2").textContent === $("main .seat0").firstChild.textContent + " wins"`)

	// Ann reloads on the way to her next match. Bob's host has no new page yet, so he joins her on the old one.
	ann.Click("header button", "Play again")
	ann.WaitUntil(`!globalThis.oldPage && $("h2")?.textContent === "Waiting for an opponent"`)
	bob.Click("header button", "Play again")
	ann.WaitText("h2", "Your turn")
	ann.Drop(0, 3)
	bob.Drop(1, 3)
	ann.WaitDiscs(2)
	bob.WaitUntil(`globalThis.oldPage`)

	hosts[1].release.Store(&second)
	bob.Click("nav a", "Back to the menu")
	bob.WaitUntil(`!globalThis.oldPage`)
	bob.WaitText("nav button", "Find me a match")
}

// group returns the group of the pattern's first match.
func group(t testing.TB, pattern, text string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("found no %s in:\n%s", pattern, text)
	}
	return found[1]
}

// renameField makes the edits of the tutorial's last step.
func renameField(game project) {
	t := game.t
	files := group(t, "Rename `columns` to `board` in (`.*`)\\. ", readPage(t, tutorial))
	game.run(`sed -i 's/\bcolumns\b/board/g' ` + strings.NewReplacer("`", "", " and ", " ").Replace(files))
	for _, file := range []string{"server/game.ts", "server/match.ts"} {
		_, diff, _ := strings.Cut(blockOf(t, tutorial, "--- "+file), "\n")
		for hunk := range strings.SplitSeq(diff, "@@\n") {
			applyHunk(game, file, hunk)
		}
	}
}

func applyHunk(game project, file, hunk string) {
	var before, after string
	for line := range strings.Lines(hunk) {
		if line[0] != '+' {
			before += line[1:]
		}
		if line[0] != '-' {
			after += line[1:]
		}
	}
	text := game.read(file)
	if !strings.Contains(text, before) {
		game.t.Fatalf("%s does not have these lines:\n%s", file, before)
	}
	game.write(file, strings.Replace(text, before, after, 1))
}

func checkFitsPhone(window harness.StarterWindow) {
	for _, size := range [][2]int{{667, 375}, {375, 667}} {
		window.Call("Emulation.setDeviceMetricsOverride", harness.Params{"width": size[0], "height": size[1], "deviceScaleFactor": 2, "mobile": true}, nil)
		window.WaitUntil(fmt.Sprintf(`innerWidth === %d && $$("main > *, header > *").map((element) => element.getBoundingClientRect())
			.every(({ top, right, bottom }) => top >= 0 && right <= innerWidth && bottom <= innerHeight)`, size[0]))
	}
}

// site is a node from the project's own packages. The page has other hosts, so that it can change before or after the backend.
type site struct {
	game project
	// pageVariables and backendVariables are assignments, separated by spaces, which lead to the node and its app.
	pageVariables, backendVariables string
}

func startSite(game project) *site {
	t := game.t
	ip := harness.NewIP()
	node := game.start("node", "npx trunkline serve --data-dir ../node --tls off --client-addr :8080 --bind-addr "+ip+" --admin-addr "+ip+":7180")
	awaitPrinted(t, node, `(the node is up)`)
	app := game.run("npx trunkline apps create --admin " + ip + ":7180")
	return &site{
		game:             game,
		pageVariables:    fmt.Sprintf("VITE_NODE_URL=http://%s:8080 VITE_APP_ID=%s", ip, group(t, `appId\s+(\S+)`, app)),
		backendVariables: fmt.Sprintf("NODE_URL=http://%s:8080 APP_SECRET=%s STORE_DIR=%s", ip, group(t, `appSecret\s+(\S+)`, app), t.TempDir()),
	}
}

// build returns a folder outside the project, with `web` and `main.mjs`.
func (s *site) build() (release string) {
	release = s.game.t.TempDir()
	s.game.run(s.pageVariables + " npm run build")
	s.game.run(fmt.Sprintf("cp -r dist/web %[1]q; cp dist/server/main.js %[1]q/main.mjs", release))
	return release
}

func (s *site) startBackend(release string) *harness.Process {
	server := s.game
	server.env = append(strings.Fields(s.backendVariables), server.env...)
	backend := server.start("backend", "node "+filepath.Join(release, "main.mjs"))
	// Until a backend has listed the logins, a page warns that it cannot log in.
	harness.WaitFor(server.t, "the backend to attach", func() bool { return strings.Contains(backend.Log(), "attached to") })
	return backend
}

func (s *site) checkInspectionIsOff(match string) {
	s.game.run(s.backendVariables + ` node --input-type=module -e 'import assert from "node:assert/strict";
		import { fetchRoom } from "@trunkline/backend";
		const response = await fetchRoom({ url: process.env.NODE_URL, secret: process.env.APP_SECRET }, "match:` + match + `", "/inspect");
		assert.equal((await response.json()).error, "disabled");'`)
}

// staticHost serves a release's page.
type staticHost struct {
	t       *testing.T
	url     string
	release atomic.Pointer[string]
	// checks counts the page's requests for itself.
	checks atomic.Int32
}

func startHost(t *testing.T, release string) *staticHost {
	h := &staticHost{t: t}
	h.release.Store(&release)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" && r.Header.Get("Sec-Fetch-Dest") == "empty" {
			h.checks.Add(1)
		}
		http.FileServer(http.Dir(filepath.Join(*h.release.Load(), "web"))).ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	h.url = server.URL
	return h
}

// checkWaitsWithoutReload waits for several of the page's checks for a new build.
func (h *staticHost) checkWaitsWithoutReload(window harness.StarterWindow) {
	window.WaitText("h2", "Updating the game")
	window.WaitUntil(`globalThis.samePage = true`)
	before := h.checks.Load()
	harness.WaitFor(h.t, "the page to look for another build", func() bool { return h.checks.Load() > before+2 })
	window.WaitUntil(`globalThis.samePage`)
}
