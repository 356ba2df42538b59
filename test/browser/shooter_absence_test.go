//go:build e2e

package browser

import (
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestShooterKeepsAnAbsentHostsSeatAndRefusesDeadLinks(t *testing.T) {
	project := &starterProject{t: t, dir: newShooter(t), ip: harness.NewIP()}
	project.run("npm", "test")
	project.run("npx", "tsc")

	// Files in the project move the match's clock. All bots lead the players.
	project.replace("server/arena.ts", `import { z }`, `import { existsSync } from "node:fs"; import { z }`)
	project.replace("server/arena.ts", "step(game);", `step(game);
		for (const ship of game.ships) if (!hasOwner(ship)) ship.kills = 99;
		if (existsSync("last-quarter")) game.tick = Math.max(game.tick, game.endTick * 0.75);
		if (existsSync("time-up")) game.tick = game.endTick;`)
	project.replace("server/arena.ts", "  leave() {", `  leave() { console.log(this.online.length + " players remain");`)
	dev := project.command("npm", "run", "dev", "--", "--port", "0")
	dev.Env = append(dev.Env, "MATCH_SECONDS=3600")
	project.dev = harness.Start(t, "dev", dev, nil)
	project.lastPrinted(`(trunkline: attached)`)
	url, browser := project.lastPrinted(`Play at (\S+)`), harness.StartBrowser(t)
	ann, bob := openShooter(t, browser, url), openShooter(t, browser, url)
	ann.ExpectedWarning, bob.ExpectedWarning = "Room ", "Room " // a busy machine makes them reconnect
	ann.Submit("input[name=nickname]", "Ann")
	ann.WaitText("table[aria-label=Scores] .you", "Ann")
	id := ann.WaitUntil(`location.hash.slice(1)`)
	ann.WaitUntil(`location.replace("/package.json"), true`)
	project.lastPrinted(`(0 players remain)`)

	for i, wrong := range mistype(id) {
		follow(harness.StarterWindow(bob), wrong)
		if i == 0 { // only the room can tell that this link is wrong
			bob.Click("button", "Join the match")
		}
		bob.WaitText("[role=alert]", noSuchMatch)
		bob.WaitUntil(`location.hash = "", !$("[role=alert]")`)
	}

	follow(harness.StarterWindow(bob), id)
	bob.WaitText("p", "You are invited")
	bob.Submit("input[name=nickname]", "Bob")
	bob.WaitText("table[aria-label=Scores] .bot", "Ann")
	project.save("last-quarter", "")
	bob.WaitUntil(`parseInt($("[role=timer]").textContent) <= 15`)
	ann.Call("Page.navigate", harness.Params{"url": url + "#" + id}, nil)
	ann.WaitText("table[aria-label=Scores] .you", "Ann")
	bob.WaitUntil(`$$(".scores tr:not(.bot)").filter((row) => row.checkVisibility()).length === 2`) // on a small screen

	project.save("time-up", "")
	for _, name := range []string{"Ann", "Bob"} {
		bob.WaitText("table[aria-label=Leaderboard] td", name)
	}
	harness.StarterWindow(ann).Reload()
	ann.WaitUntil(`$("section[aria-label=Result]")`)

	project.run(harness.Binary(t), "rooms", "delete", "arena:"+id, "--yes", "--admin", project.lastPrinted(`console is at (\S+)`))
	harness.StarterWindow(ann).Reload()
	ann.WaitUntil(fmt.Sprintf(`$("[role=alert]").textContent === %q`, noSuchMatch))
	for _, player := range []harness.ShooterWindow{ann, bob} { // an open page would warn that its node is gone
		player.Call("Page.navigate", harness.Params{"url": url + "package.json"}, nil)
	}
	project.interruptDev()
}
