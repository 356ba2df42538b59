//go:build e2e

package browser

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestStarterIsPlayedThroughAReloadACrashAndADeadline(t *testing.T) {
	project := newStarter(t)
	project.run("npm", "install", "--prefer-offline", "--no-audit", "--no-fund")
	project.run("npm", "test")
	project.run("npm", "run", "build") // also the type check of the template
	project.checkHandlers()
	project.checkCloneWithoutProgram()
	project.dev = harness.Start(t, "dev", project.command("npm", "run", "dev", "--", "--port", "0"), nil)
	url, browser := project.lastPrinted(`Play at (\S+)`), harness.StartBrowser(t)
	ann, bob := openStarter(t, browser, url), openStarter(t, browser, url)

	// A phone can reach only the page's port, and must not read the node's data there.
	ann.WaitUntil(`performance.getEntriesByType("resource").every(({ name }) => name.startsWith(location.origin))`)
	harness.Check(t, os.WriteFile(filepath.Join(project.dir, ".trunkline", "rooms", "secret"), nil, 0o600))
	ann.WaitUntil(`(() => { const r = new XMLHttpRequest(); r.open("GET", "/.trunkline/rooms/secret", false); r.send(); return r.status === 403 })()`)

	first := pair(ann, bob)
	ann.drop(0, 0)
	bob.drop(1, 1)
	ann.drop(2, 0)
	bob.drop(3, 1)
	ann.WaitUntil(`$$(".board i[class]").length === 4`)
	ann.WaitUntil(`globalThis.beforeReload = true`)
	ann.Call("Page.reload", harness.Params{}, nil)
	ann.WaitUntil(`!globalThis.beforeReload`)
	ann.WaitText("h2", "Your turn") // she still has her seat, and her join has followed the commit of the last move
	if !project.stores(first) {
		t.Errorf("the store has no record of match %s", first)
	}

	// Bob leaves and Ann moves after the backend has handled its last event.
	harness.Check(t, syscall.Kill(project.backendPID(), syscall.SIGSTOP))
	bob.leaveMatch()
	ann.drop(4, 0)
	harness.Check(t, syscall.Kill(project.backendPID(), syscall.SIGKILL))
	ann.WaitUntil(`$$(".board .seat0").length === 3 && $$(".board .seat1").length === 2`)
	ann.WaitText("main .seat1", "(away)")
	bob.WaitText("nav .seat1", "(away)")
	bob.Click("nav button", "Find me a match") // leads back to his seat
	ann.WaitUntil(`!$(".away")`)
	bob.drop(5, 1)
	ann.drop(6, 0)
	bob.WaitUntil(`$("h2").textContent === $("main .seat0").textContent + " wins"`)
	bob.WaitText("nav", "Matches: 0")

	// The next match loses its players and then its backend, so only its alarm can end it.
	second := pair(ann, bob)
	project.edit("server/game.ts", "TURN_MS = 30_000, RESULT_MS = 5000", "TURN_MS = 4000, RESULT_MS = 0")
	bob.leaveMatch()
	bob.WaitText("nav .seat1", "(away)")
	ann.drop(0, 3)
	ann.WaitUntil(`$(".board .seat0")`)
	ann.leaveMatch()
	ann.WaitUntil(`$$("nav .away").length === 2`)
	harness.Check(t, syscall.Kill(project.backendPID(), syscall.SIGKILL))
	ann.WaitText("nav", "Matches: 0")
	bob.WaitText("nav", "Matches: 0")
	harness.WaitFor(t, "both matches to be deleted", func() bool { return !project.stores(first) && !project.stores(second) })

	backend := project.backendPID()
	project.dev.Signal(syscall.SIGINT)
	harness.WaitFor(t, "Ctrl-C to stop the page, the node and the backend", func() bool {
		command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", backend))
		return len(command) == 0 && !listens(strings.Split(url, "/")[2]) && !listens(project.ip+":8080")
	})
}

// starterProject is a folder that `trunkline new` has written.
type starterProject struct {
	t       *testing.T
	dir, ip string
	dev     *harness.Process
}

func newStarter(t *testing.T) *starterProject {
	testenv.NeedTools(t, "node", "npm", "chromium")
	p := &starterProject{t: t, dir: filepath.Join(t.TempDir(), "my game"), ip: harness.NewIP()}
	harness.Check(t, harness.Start(t, "new", exec.Command(harness.Binary(t), "new", p.dir), nil).Wait())
	return p
}

func (p *starterProject) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir = p.dir
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "TRUNKLINE") })
	cmd.Env = append(cmd.Env, "TRUNKLINE_BIND_ADDR="+p.ip, "XDG_CACHE_HOME="+harness.WorkDir)
	return cmd
}

func (p *starterProject) run(name string, args ...string) {
	p.t.Helper()
	start := time.Now()
	if out, err := p.command(name, args...).CombinedOutput(); err != nil {
		p.t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	p.t.Logf("%s %q took %v", name, args, time.Since(start))
}

func (p *starterProject) checkHandlers() {
	script, err := os.ReadFile("testdata/starter.test.js")
	harness.Check(p.t, err)
	harness.Check(p.t, os.WriteFile(filepath.Join(p.dir, "starter.test.js"), script, 0o600))
	p.run("node", "--import", "tsx", "starter.test.js")
}

// A teammate's clone has no copy of the program. A missing file in TRUNKLINE takes the same path, whatever is in PATH.
func (p *starterProject) checkCloneWithoutProgram() {
	cmd := p.command("node", "--import", "tsx", "dev.ts")
	cmd.Env = append(cmd.Env, "TRUNKLINE="+filepath.Join(p.dir, "missing"))
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "install Trunkline") {
		p.t.Errorf("without the program, the script ended with %v and printed:\n%s", err, out)
	}
}

// lastPrinted waits until `npm run dev` has printed the pattern, and returns the group of its last match.
func (p *starterProject) lastPrinted(pattern string) string {
	p.t.Helper()
	var found [][]string
	harness.WaitFor(p.t, pattern, func() bool {
		found = regexp.MustCompile(pattern).FindAllStringSubmatch(p.dev.Log(), -1)
		return len(found) > 0
	})
	return found[len(found)-1][1]
}

func (p *starterProject) backendPID() int {
	pid, err := strconv.Atoi(p.lastPrinted(`The backend is process (\d+)\.`))
	harness.Check(p.t, err)
	return pid
}

// edit changes a file of the backend, and waits for the restart.
func (p *starterProject) edit(name, from, to string) {
	p.t.Helper()
	before, path := p.backendPID(), filepath.Join(p.dir, name)
	text, err := os.ReadFile(path)
	if !strings.Contains(string(text), from) {
		p.t.Fatalf("%s does not have %q; error: %v", name, from, err)
	}
	harness.Check(p.t, os.WriteFile(path, []byte(strings.Replace(string(text), from, to, 1)), 0o600))
	harness.WaitFor(p.t, "the backend to restart", func() bool { return p.backendPID() != before })
}

// stores reports whether a record of the room has a game. A deleted room keeps only a tombstone.
func (p *starterProject) stores(room string) bool {
	records, _ := filepath.Glob(filepath.Join(p.dir, ".trunkline", "rooms", "room-"+room, "*"))
	return slices.ContainsFunc(records, func(path string) bool {
		record, _ := os.ReadFile(path)
		return strings.Contains(string(record), `"columns"`)
	})
}

type starterWindow struct{ *harness.Tab }

func openStarter(t *testing.T, browser *harness.Browser, url string) starterWindow {
	tab := browser.OpenWindow(t, url)
	tab.AllowFailedRequests, tab.AllowHints = true, true // Vite's client polls its stopped server
	tab.WaitText("nav", "Matches: 0")
	return starterWindow{tab}
}

// pair lets both players find a match, in which the first one begins. It returns the match's ID.
func pair(first, second starterWindow) string {
	first.Click("nav button", "Find me a match")
	first.WaitText("h2", "Waiting for an opponent")
	second.WaitText("nav a", "Join")
	second.Click("nav button", "Find me a match")
	first.WaitText("h2", "Your turn")
	second.WaitText("nav a", "Watch")
	return first.WaitUntil(`location.hash.slice(1)`)
}

// drop waits until the board has the given number of discs, and clicks a column.
func (w starterWindow) drop(discs, column int) {
	w.WaitUntil(fmt.Sprintf(`$$(".board i[class]").length === %d`, discs))
	w.Click(fmt.Sprintf(".board button:nth-child(%d)", column+1), "")
}

func (w starterWindow) leaveMatch() {
	w.WaitUntil(`location.hash = "", !$(".board")`)
}

func listens(address string) bool {
	conn, err := net.Dial("tcp", address)
	if err == nil {
		conn.Close()
	}
	return err == nil
}
