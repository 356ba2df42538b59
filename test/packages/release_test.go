//go:build e2e

package packages

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// releases deploys variants of the shooter's first build, which is in ../first, while a player is in a match.
type releases struct {
	game       project
	host       *server
	awaitTicks func() // of that player
	commands   string // they upload and release dist
}

// withFlags adds flags to the last of some commands.
func withFlags(commands, flags string) string { return strings.TrimSpace(commands) + " " + flags }

// variant returns the commands that deploy the first build with another title, and with a statement that runs before a match is loaded.
func (r releases) variant(statement string) string {
	r.game.t.Helper()
	r.game.run("mv dist ../second; cp -r ../first dist; echo '<!-- a variant -->' >>dist/web/index.html")
	code := r.game.read("dist/server/main.js")
	load := regexp.MustCompile(`load\(room\) \{\s*try \{\s*whileLoading\(`) // the handler of every typed room
	if len(load.FindAllString(code, -1)) != 1 {
		r.game.t.Fatalf("the build must match %q once", load)
	}
	before := `if (room.name.startsWith("arena:")) { const { saved } = room; ` + statement + "; }"
	code = load.ReplaceAllLiteralString(code, fmt.Sprintf("async load(room) { %s try { whileLoading(", before))
	r.game.write("dist/server/main.js", code)
	return fmt.Sprintf("trap 'rm -r dist; mv ../second dist' EXIT\n%s", withFlags(r.commands, "--watch 1s"))
}

func (r releases) showsVariant() bool {
	_, page := r.host.get(gameURL)
	return strings.Contains(page, "a variant")
}

// deployBad expects status 1, the handler's name and its error, and a game that goes on as it was.
func (r releases) deployBad(statement, handler string) {
	t := r.game.t
	t.Helper()
	service, kept := r.host.backendService(), r.host.run("ls /opt/game/releases")
	out, err := r.game.command("sh", "-eu", "-c", r.variant(statement)).CombinedOutput()
	named := regexp.MustCompile(`handler "` + handler + `"\)? of room "arena:`)
	if fmt.Sprint(err) != "exit status 1" || !named.Match(out) || !strings.Contains(string(out), "Error: a bad release") {
		t.Errorf("got %v, want status 1 with the handler %s, its room and its error:\n%s", err, handler, out)
	}
	if r.showsVariant() || r.host.backendService() != service || r.host.run("ls /opt/game/releases") != kept {
		t.Error("a bad release has replaced the page or the backend, or was kept")
	}
	r.awaitTicks()
}

// deploySlowAndGoBack deploys a good release whose loads are slow, although no release can load one of the stored rooms.
func (r releases) deploySlowAndGoBack() {
	t := r.game.t
	service := r.host.backendService()
	r.storeBrokenRoom()
	out := r.game.run(r.variant("await new Promise((resolve) => setTimeout(resolve, 2000))")) // a slow load is the subject
	if !strings.Contains(out, "was already failing") || !r.showsVariant() || r.host.backendService() == service {
		t.Errorf("the broken room was not checked, or the page or the backend is still the old one:\n%s", out)
	}
	r.awaitTicks()

	back := withFlags(releaseBefore, "--watch 1s")
	r.game.run(back)
	if r.showsVariant() || r.host.backendService() != service {
		t.Error("the page or the backend has not gone back")
	}
	r.awaitTicks()
	r.game.fails(back, "there is no earlier release")
}

// failToGoBack expects that a previous release goes on if it was running, as it does while rooms need its version.
func (r releases) failToGoBack() {
	if out := r.game.run(withFlags(releaseBefore, "--help")); !strings.Contains(out, "--back returns") {
		r.game.t.Errorf("--help has printed:\n%s", out)
	}

	previous := "game@" + r.host.run("ls /opt/game/releases | tail -n 2 | head -n 1")
	r.host.run("systemctl start " + previous)
	r.game.fails(withFlags(releaseBefore, "--watch 0s"), "the game stays as it was")
	r.host.run("systemctl is-active " + previous + " && systemctl stop " + previous)
}

// deployBadWithoutBackend expects a check although the live release is down, and a game that has a backend afterwards.
func (r releases) deployBadWithoutBackend() {
	t := r.game.t
	const bad = `if (saved) throw new Error("a bad release")`
	service := r.host.backendService()
	r.host.run("systemctl stop " + service)
	r.game.fails(r.variant(bad), "the game stays as it was")
	if r.showsVariant() || r.host.backendService() != service {
		t.Error("a bad release has replaced one that was down")
	}

	r.host.run("systemctl stop " + service + "; rm /opt/game/page/../server/main.js")
	r.game.fails(r.variant(bad), "its backend keeps running")
	r.host.run(`systemctl is-active "game@$(ls /opt/game/releases | tail -n 1)"`)
	if r.showsVariant() {
		t.Error("a bad release has replaced the page")
	}
}

func (r releases) storeBrokenRoom() {
	t := r.game.t
	const name = "arena:broken"
	id, err := wire.RoomOf(wire.AppIDOf(harness.DevApp.Secret), name)
	harness.Check(t, err)
	dir := t.TempDir()
	w, _, err := store.Open(t.Context(), store.Dir(dir), id, 1)
	harness.Check(t, err)
	harness.Check(t, w.Commit(t.Context(), store.State{Content: []byte("no JSON"), Name: name, Kind: "arena"}))
	r.game.run(fmt.Sprintf("scp -r %q/room-%v root@%s:", dir, id, serverName))
	r.host.run("chown -R --reference /var/lib/private/game /root/room-*; mv /root/room-* /var/lib/private/game")
}
