//go:build e2e

package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// instrumentRooms makes a match log its leaves, fail a move in the last column, and fail its view while the file break-view exists.
func (p *starterProject) instrumentRooms() {
	p.replace("server/match.ts", `import { z }`, `import { existsSync } from "node:fs"; import { z }`)
	p.replace("server/match.ts", "leave() {", `leave() { console.log("leave has run");`)
	p.replace("server/match.ts", "view() {", `view() { if (existsSync("break-view")) throw new Error("a broken view");`)
	p.replace("server/match.ts", "const game = this.state;", `const game = this.state; if (column === 6) throw new Error("a broken call");`)
}

// checkHotReloads edits the project during a match, which must continue without a page load, an empty render or a leave.
func (p *starterProject) checkHotReloads(windows ...harness.StarterWindow) {
	for _, window := range windows {
		window.WaitUntil(`globalThis.blanks = 0, new MutationObserver(() => blanks += !document.querySelector(".board"))
			.observe(document.body, { childList: true, subtree: true }), true`)
	}
	await := func(condition string) {
		p.t.Helper()
		for _, window := range windows {
			window.WaitUntil(condition + ` && $("h2").textContent.endsWith(" turn")`)
		}
	}
	p.replace("web/Match.tsx", "<header>", `<header id="edited" data-edition={globalThis.edition}>`)
	await(`$("#edited")`)
	p.replace("web/connection.ts", "export const game", `globalThis.edition = globalThis.rules ?? "connection"; export const game`)
	await(`$("[data-edition=connection]")`)
	p.edit("server/game.ts", "export const VERSION", `globalThis.rules = "rules"; export const VERSION`)
	await(`$("[data-edition=rules]")`)
	p.replace("web/Match.tsx", "useRoom(game.match, id);", `useRoom(game.match, id); useState(() => globalThis.edition = "hooks");`)
	await(`$("[data-edition=hooks]")`) // the new hook has remounted the component

	for _, window := range windows {
		if blanks := window.WaitUntil(`String(globalThis.blanks)`); blanks != "0" {
			p.t.Errorf("renders without a board during hot reloads: %s, want 0", blanks)
		}
	}
}

func (p *starterProject) checkNobodyLeft() {
	if leaves := strings.Count(p.dev.Log(), "leave has run"); leaves > 0 {
		p.t.Errorf("leave ran %d times during hot reloads", leaves)
	}
}

// checkBrokenRoom needs the player whose turn it is.
func (p *starterProject) checkBrokenRoom(player harness.StarterWindow) {
	player.Click(".board button:nth-child(7)", "")
	player.WaitUntil(`$("#failure:popover-open") && !history.state?.move`) // a reload would replay the move

	p.save("break-view", "")
	player.Reload()
	player.WaitText("h2", "The game has run into an error")
	harness.Check(p.t, os.Remove(filepath.Join(p.dir, "break-view")))
	player.WaitText("h2", "Your turn")
}

// checkEndlessLoop hangs the backend so that its SIGTERM handler cannot run. The next edit must still restart it.
func (p *starterProject) checkEndlessLoop() {
	const original = "export const VERSION"
	const loop = `globalThis.process?.on("SIGTERM", () => {}).stdout.write("looping\n", () => { for (;;); }); ` + original
	p.edit("server/game.ts", original, loop)
	p.lastPrinted("(looping)")
	p.edit("server/game.ts", loop, original)
}

// checkReplacedFiles replaces the running backend with one that prints a value from outside its directory.
func (p *starterProject) checkReplacedFiles() {
	const main = `import { n } from "../common/n.ts"; console.log("%s edition " + n); setInterval(() => {}, 1000);`
	p.save("next/main.ts", fmt.Sprintf(main, "first"))
	harness.Check(p.t, os.Rename(filepath.Join(p.dir, "server"), filepath.Join(p.dir, "old")))
	harness.Check(p.t, os.Rename(filepath.Join(p.dir, "next"), filepath.Join(p.dir, "server")))
	p.lastPrinted(`(Cannot find module .*n\.ts)`)
	for n := range 2 {
		p.save("common/n.ts", fmt.Sprintf("export const n = %d;", n))
		p.lastPrinted(fmt.Sprintf("(first edition %d)", n))
	}
	p.save("server/main.ts", fmt.Sprintf(main, "second"))
	p.lastPrinted("(second edition 1)")
}

// save replaces a file atomically, as many editors do.
func (p *starterProject) save(name, text string) {
	path := filepath.Join(p.dir, name)
	harness.Check(p.t, os.MkdirAll(filepath.Dir(path), 0o700))
	harness.Check(p.t, os.WriteFile(path+".new", []byte(text), 0o600))
	harness.Check(p.t, os.Rename(path+".new", path))
}
