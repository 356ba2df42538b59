//go:build e2e

package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

const noSuchMatch = "This match is over, or its link is wrong"

// phone is a player whose WebSockets to the node pass through a proxy.
type phone struct {
	harness.StarterWindow
	network *faultnet.TCPProxy
}

func (p *starterProject) openPhone(browser *harness.Browser, url string) phone {
	window, proxy := browser.OpenStarter(p.t, url), faultnet.StartTCPProxy(p.t, p.ip+":8080")
	script := fmt.Sprintf(`globalThis.WebSocket = class extends WebSocket {
		constructor(url, ...values) { super(String(url).replace(location.host + "/node", %q), ...values); }
	}`, proxy.Addr)
	window.WaitText("nav", "Find me a match")
	window.Call("Page.addScriptToEvaluateOnNewDocument", harness.Params{"source": script, "runImmediately": true}, nil)
	return phone{window, proxy}
}

func (p phone) setOnline(isOnline bool) {
	p.network.Up.SetCut(!isOnline)
	p.network.Reset()
}

func TestStarterSurvivesItsPlayersLinksAbsencesAndOutages(t *testing.T) {
	project := newStarter(t)
	project.run("npm", "install", "--prefer-offline", "--no-audit", "--no-fund")
	project.replace("server/match.ts", `import { z }`, `import { existsSync } from "node:fs"; import { z }`)
	project.replace("server/match.ts", "INVITE_MS : TURN_MS", fmt.Sprintf(`INVITE_MS : existsSync("short-turn") ? %d : 600_000`, shortTurn.Milliseconds()))
	project.dev = harness.Start(t, "dev", project.command("npm", "run", "dev", "--", "--port", "0"), nil)
	project.lastPrinted(`(trunkline: attached)`)
	url, browser := project.lastPrinted(`Play at (\S+)`), harness.StartBrowser(t)
	annsPhone := project.openPhone(browser, url)
	ann, bob, eve := annsPhone.StarterWindow, browser.OpenStarter(t, url), browser.OpenStarter(t, url)

	project.checkDroppedSearch(annsPhone, bob)
	id := inviteDuringSearch(annsPhone)
	checkInviteFitsPhone(ann)
	project.checkWrongLinks(eve, id)
	project.checkDroppedHost(annsPhone, bob, id)
	project.checkOutage(ann, bob, id, 0, syscall.SIGKILL)
	project.checkOutage(bob, ann, id, 1, syscall.SIGCONT)
	checkKeyboardFocus(ann, bob)
	project.checkResultAndRematch(ann, bob, eve, id)

	if log := project.dev.Log(); strings.Contains(log, "ws proxy") {
		t.Errorf("Vite has complained of the reloads:\n%s", log)
	}
	project.interruptDev()
}

func follow(player harness.StarterWindow, id string) {
	player.WaitUntil(fmt.Sprintf(`location.hash = %q`, id))
}

// checkDroppedSearch takes a waiting player offline until her room is deleted. She must get an opponent all the same.
func (p *starterProject) checkDroppedSearch(ann phone, bob harness.StarterWindow) {
	ann.Click("nav button", "Find me a match")
	ann.WaitText("h2", "Waiting for an opponent")
	ann.WaitUntil(`!$("main input")`) // a stranger could take the seat of an invite link
	id := ann.WaitUntil(`location.hash.slice(1)`)
	harness.WaitFor(p.t, "the match to be saved", func() bool { return p.stores(id) })
	ann.setOnline(false)
	harness.WaitFor(p.t, "the match to be deleted", func() bool { return !p.stores(id) })
	ann.setOnline(true)
	ann.WaitUntil(fmt.Sprintf(`location.hash !== "#%s" && $("h2").textContent === "Waiting for an opponent"`, id))

	ann.Reload()
	ann.WaitText("h2", "Waiting for an opponent")
	bob.Click("nav button", "Find me a match")
	ann.WaitText("h2", "Your turn")
	ann.LeaveMatch()
	bob.LeaveMatch()
}

// inviteDuringSearch returns the ID of an invite that has replaced a pending search.
func inviteDuringSearch(host phone) string {
	host.setOnline(false)
	host.Click("nav button", "Find me a match")
	host.WaitText("nav", "Connecting…")
	host.Click("nav button", "Invite a friend")
	host.WaitText("nav button", "Find me a match") // the search is cancelled
	host.setOnline(true)
	return host.WaitUntil(`$("main input").value.split("#")[1]`)
}

func checkInviteFitsPhone(host harness.StarterWindow) {
	checks := `$("main input").scrollWidth <= $("main input").clientWidth && $("main .field button").offsetHeight >= 44 &&
		$(".board").getBoundingClientRect().bottom <= innerHeight`
	host.Call("Emulation.setDeviceMetricsOverride", harness.Params{"width": 375, "height": 667, "deviceScaleFactor": 1, "mobile": true}, nil)
	host.WaitUntil(`innerWidth === 375 && ` + checks)
	host.Call("Emulation.clearDeviceMetricsOverride", harness.Params{}, nil)
}

// mistype returns variants of a match's ID: with a wrong digit, cut short, and with a wrong prefix.
func mistype(id string) []string {
	digit := "0"
	if strings.HasSuffix(id, digit) {
		digit = "1"
	}
	return []string{id[:len(id)-1] + digit, id[:6], "x" + id[1:]}
}

func (p *starterProject) checkWrongLinks(visitor harness.StarterWindow, id string) {
	for _, wrong := range mistype(id) {
		follow(visitor, wrong)
		visitor.WaitText("#root", noSuchMatch)
		if p.stores(wrong) {
			p.t.Errorf("the link #%s has created a room", wrong)
		}
		visitor.WaitUntil(`location.hash = "", !$("h2, nav p")`)
	}
}

// checkDroppedHost lets the friend arrive after the room has seen its host leave.
func (p *starterProject) checkDroppedHost(host phone, friend harness.StarterWindow, id string) {
	host.setOnline(false)
	harness.WaitFor(p.t, "the host to leave", func() bool { return p.storesText(id, `"columns"`, `"online":[]`) })
	follow(friend, id)
	friend.WaitText("main .seat0", "(away)")
	host.setOnline(true)
	host.WaitText("h2", "Your turn")
	friend.WaitUntil(`!$(".away")`)
}

const shortTurn = 5 * time.Second

// checkOutage stops the backend for all of the turn after the next move, and ends the outage with a signal.
func (p *starterProject) checkOutage(mover, next harness.StarterWindow, id string, discs int, end syscall.Signal) {
	p.save("short-turn", "")
	mover.Drop(discs, discs%2)
	harness.WaitFor(p.t, "the move to be saved", func() bool { return p.storesText(id, fmt.Sprintf(`"moves":%d`, discs+1)) })
	harness.Check(p.t, syscall.Kill(p.backendPID(), syscall.SIGSTOP))
	harness.Check(p.t, os.Remove(filepath.Join(p.dir, "short-turn")))
	time.Sleep(shortTurn + 3*time.Second) // the outage
	harness.Check(p.t, syscall.Kill(p.backendPID(), end))
	next.WaitUntil(`$("h2").textContent === "Your turn" && parseInt($("time").textContent) > 500`)
}

// checkKeyboardFocus plays two moves in the first column with one focus. It needs two discs on the board.
func checkKeyboardFocus(first, second harness.StarterWindow) {
	first.Call("Emulation.setFocusEmulationEnabled", harness.Params{"enabled": true}, nil)
	first.WaitText("h2", "Your turn")
	first.WaitUntil(`$(".board button").focus(), true`)
	for _, discs := range []int{2, 4} {
		first.WaitDiscs(discs)
		first.Call("Input.dispatchKeyEvent", harness.Params{"type": "keyDown", "key": "Enter", "text": "\r"}, nil)
		first.WaitDiscs(discs + 1)
		first.WaitUntil(`requestAnimationFrame(() => globalThis.drawn = document.querySelectorAll(".board i[class]").length), globalThis.drawn === ` + fmt.Sprint(discs+1))
		first.WaitUntil(`document.activeElement === $(".board button")`)
		second.Drop(discs+1, 1)
	}
}

// checkResultAndRematch needs six discs on the board, three of them Ann's in the first column.
func (p *starterProject) checkResultAndRematch(ann, bob, stranger harness.StarterWindow, id string) {
	bob.LeaveMatch()
	ann.Drop(6, 0)
	ann.WaitText("h2", "You win")
	ann.Reload()
	ann.WaitText("h2", "You win")
	follow(stranger, id)
	stranger.WaitText("h2", "This match is over")
	stranger.LeaveMatch()
	stranger.Click("nav button", "Find me a match")
	stranger.WaitText("h2", "Waiting for an opponent")
	follow(bob, id)
	for range 3 {
		bob.WaitText("h2", " wins")
		bob.Reload()
	}

	ann.Click("main button", "Play again")
	ann.WaitText("header", "Rematch offered")
	bob.Click("main button", "Accept rematch")
	bob.Drop(0, 3)
	ann.WaitDiscs(1)
	stranger.WaitText("h2", "Waiting for an opponent")
}
