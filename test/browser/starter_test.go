//go:build e2e

package browser

import (
	"fmt"
	"io"
	"net"
	"net/http"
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
	"github.com/trunkline-edge/trunkline/wire"
)

func TestStarterIsPlayedThroughAReloadACrashAndADeadline(t *testing.T) {
	project := newStarter(t)
	project.run("npm", "install", "--prefer-offline", "--no-audit", "--no-fund")
	project.run("npm", "test")
	project.replace("server/game.ts", "TURN_MS = 30_000", "TURN_MS = 600_000") // a slow machine must not lose on time
	project.run("npm", "run", "build")                                         // also the type check of the template
	project.checkRooms()
	project.checkCloneWithoutProgram()
	t.Run("compose", func(t *testing.T) { checkCompose(t, project.dir) })
	project.instrumentRooms()
	project.instrumentStore()
	project.dev = harness.Start(t, "dev", project.command("npm", "run", "dev", "--", "--port", "0"), nil)
	url, browser := project.lastPrinted(`Play at (\S+)`), harness.StartBrowser(t)
	ann, bob := browser.OpenStarter(t, url), browser.OpenStarter(t, url)

	// A phone can reach only the page's port, and must not read the node's data there.
	ann.WaitText("nav", "Find me a match")
	ann.WaitUntil(`performance.getEntriesByType("resource").every(({ name }) => name.startsWith(location.origin))`)
	for _, secret := range []string{"/.trunkline/rooms/secret", "/deploy.env"} {
		harness.Check(t, os.WriteFile(filepath.Join(project.dir, secret), nil, 0o600))
		ann.WaitUntil(`(() => { const r = new XMLHttpRequest(); r.open("GET", "` + secret + `", false); r.send(); return r.status === 403 })()`)
	}

	first := ann.Pair(bob)
	project.checkInspection(first)
	ann.Drop(0, 0)
	bob.Drop(1, 1)
	project.checkHotReloads(ann, bob)
	ann.Drop(2, 0)
	bob.Drop(3, 1)
	ann.WaitDiscs(4)
	ann.WaitUntil(`$$("[data-mark]").length === 1 && $(".board :nth-child(2) > :nth-child(2)").dataset.mark === "last" && !$(".action")`)
	project.checkNobodyLeft()
	project.checkBrokenRoom(ann)
	project.checkLostMoves(ann, bob)
	ann.Reload()
	ann.WaitText("h2", "Your turn") // she still has her seat
	if !project.stores(first) {
		t.Errorf("the store has no record of match %s", first)
	}

	// Bob leaves and Ann moves after the backend has handled its last event.
	testenv.CountsMessages(t)
	harness.Check(t, syscall.Kill(project.backendPID(), syscall.SIGSTOP))
	bob.LeaveMatch()
	ann.Drop(4, 0)
	harness.Check(t, syscall.Kill(project.backendPID(), syscall.SIGKILL))
	ann.WaitUntil(`$$(".board .seat0").length === 3 && $$(".board .seat1").length === 2`)
	ann.WaitText("main .seat1", "(away)")
	bob.WaitUntil(`history.back(), true`)
	ann.WaitUntil(`!$(".away")`)
	bob.Drop(5, 1)
	ann.Drop(6, 0)
	ann.WaitUntil(`$("h2").textContent === "You win"`)
	bob.WaitUntil(`$("h2").textContent === $("main .seat0").textContent + " wins"`)
	bob.WaitUntil(`$$("[data-mark]").length === 4 && $$(".board > :first-child [data-mark=win]").length === 4`)

	// The next match loses its players and then its backend, so only its alarm can end it.
	ann.Click("main button", "Play again")
	ann.WaitText("h2", "Waiting for an opponent")
	second := ann.WaitUntil(`location.hash.slice(1)`)
	follow(bob, second)
	bob.WaitText("main .seat1", "(you)")
	rules := project.read("server/game.ts")
	project.edit("server/game.ts", rules, strings.NewReplacer("TURN_MS = 600_000", "TURN_MS = 5000", "KEEP_MS = 3_600_000", "KEEP_MS = 0").Replace(rules))
	bob.LeaveMatch()
	ann.WaitText("main .seat1", "(away)")
	ann.Drop(0, 3)
	ann.WaitUntil(`$(".board .seat0")`)
	ann.LeaveMatch()
	harness.WaitFor(t, "the match to be saved without its players", func() bool { return project.storesText(second, `"moves":1`, `"online":[]`) })
	harness.Check(t, syscall.Kill(project.backendPID(), syscall.SIGKILL))
	harness.WaitFor(t, "the match to be deleted", func() bool { return !project.stores(second) })
	follow(ann, second)
	ann.WaitText("h2", noSuchMatch)

	project.edit("server/game.ts", project.read("server/game.ts"), rules)
	ann.LeaveMatch()
	project.checkComputer(ann)

	checkInvitation(t, browser, url)
	project.checkBan(browser.OpenStarter(t, url))
	project.checkEndlessLoop()
	project.interruptDev()
	project.checkDebugger()
}

// With --host, other devices reach the node through Vite, whose connections come from this machine.
func TestStarterAdmitsNoBackendThroughVite(t *testing.T) {
	project := newStarter(t)
	project.run("npm", "install", "--prefer-offline", "--no-audit", "--no-fund")
	project.dev = harness.Start(t, "dev", project.command("npm", "run", "dev", "--", "--port", "0"), nil)
	script := fmt.Sprintf(`import { serve } from "@trunkline/backend";
		serve({ nodes: %q, secret: "dev-secret", plain: true, store: false }, {});`, project.lastPrinted(`Play at (\S+)`)+"node")
	harness.Start(t, "backend", project.command("node", "--input-type=module", "-e", script), nil)
	project.lastPrinted(`(rejected a backend) on another machine`)
	project.interruptDev()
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

func (p *starterProject) checkRooms() {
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

func (p *starterProject) checkInspection(match string) {
	p.run("node", "--input-type=module", "-e", fmt.Sprintf(`import assert from "node:assert/strict";
		import { fetchRoom } from "@trunkline/backend";
		const response = await fetchRoom({ url: "http://%s:8080", secret: "dev-secret" }, "match:%s", "/inspect");
		assert.equal((await response.json()).state?.players.length, 2);`, p.ip, match))
}

// checkComputer needs a player in the menu. She wins with an open row, which the computer blocks too late.
func (p *starterProject) checkComputer(player harness.StarterWindow) {
	player.Click("nav button", "Play the computer")
	player.WaitText("main .seat1", "Computer")
	player.Drop(0, 3)
	harness.Check(p.t, syscall.Kill(p.backendPID(), syscall.SIGKILL))
	player.Drop(2, 2)
	player.WaitDiscs(4)
	player.Reload()
	player.Drop(4, 4)
	player.Drop(6, 5)
	player.WaitUntil(`$("h2").textContent === "You win"`)
	player.Click("main button", "Play again")
	player.WaitText("main .seat0", "Computer")
	player.WaitDiscs(1)
}

// checkBan reloads a banned guest's page, whose login then fails before React has rendered anything.
func (p *starterProject) checkBan(guest harness.StarterWindow) {
	guest.Click("nav button", "Invite a friend")
	guest.WaitText("h2", "Waiting for an opponent")
	user := guest.WaitUntil(`JSON.parse(atob(Object.entries(sessionStorage).find(([key]) => key.startsWith("trunkline login"))[1]
		.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"))).id`)
	p.run(harness.Binary(p.t), "users", "ban", user, "--id", "--for", "1h", "--reason", "no spam", "--admin", p.lastPrinted(`console is at (\S+)`))
	guest.WaitText("h2", "no spam")
	guest.Reload()
	guest.WaitUntil(`!$("nav") && $("#root").textContent.includes("no spam")`)
}

// checkDebugger also restarts the backend, which must get the debugger's port again.
func (p *starterProject) checkDebugger() {
	cmd := p.command("npm", "run", "dev", "--", "--port", "0", "--inspect")
	cmd.Env = append(cmd.Env, "NODE_OPTIONS=--inspect-port="+p.ip+":9229")
	p.dev = harness.Start(p.t, "inspect", cmd, nil)
	first := p.lastPrinted(`Debugger listening on (\S+)`)
	p.edit("server/game.ts", "ROWS = 6", "ROWS = 5")
	harness.WaitFor(p.t, "the next backend's debugger", func() bool { return p.lastPrinted(`Debugger listening on (\S+)`) != first })
	response, err := http.Get("http://" + p.ip + ":9229/json")
	harness.Check(p.t, err)
	defer response.Body.Close()
	if targets, err := io.ReadAll(response.Body); !strings.Contains(string(targets), "server/main.ts") {
		p.t.Errorf("the debugger offers %s, want the backend; error: %v", targets, err)
	}
	p.checkReplacedFiles()
	p.interruptDev()
}

func (p *starterProject) interruptDev() {
	backend, page := p.backendPID(), p.lastPrinted(`Play at http://([^/]+)`)
	p.dev.Signal(syscall.SIGINT)
	harness.WaitFor(p.t, "Ctrl-C to stop the page, the node and the backend", func() bool {
		command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", backend))
		return len(command) == 0 && !listens(page) && !listens(p.ip+":8080")
	})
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
	before := p.backendPID()
	p.replace(name, from, to)
	harness.WaitFor(p.t, "the backend to restart", func() bool { return p.backendPID() != before })
}

func (p *starterProject) read(name string) string {
	text, err := os.ReadFile(filepath.Join(p.dir, name))
	harness.Check(p.t, err)
	return string(text)
}

func (p *starterProject) replace(name, from, to string) {
	p.t.Helper()
	path := filepath.Join(p.dir, name)
	text, err := os.ReadFile(path)
	if !strings.Contains(string(text), from) {
		p.t.Fatalf("%s does not have %q; error: %v", name, from, err)
	}
	harness.Check(p.t, os.WriteFile(path, []byte(strings.Replace(string(text), from, to, 1)), 0o600))
}

// stores reports whether a record of the match has a game. A deleted room keeps only a tombstone.
func (p *starterProject) stores(id string) bool { return p.storesText(id, `"columns"`) }

// storesText reports whether one record of the match has all texts.
func (p *starterProject) storesText(id string, texts ...string) bool {
	room, err := wire.RoomOf(wire.AppIDOf(harness.DevApp.Secret), "match:"+id)
	harness.Check(p.t, err)
	records, _ := filepath.Glob(filepath.Join(p.dir, ".trunkline", "rooms", "room-"+room.String(), "*"))
	return slices.ContainsFunc(records, func(path string) bool {
		record, _ := os.ReadFile(path)
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(record), text) })
	})
}

func listens(address string) bool {
	conn, err := net.Dial("tcp", address)
	if err == nil {
		conn.Close()
	}
	return err == nil
}
