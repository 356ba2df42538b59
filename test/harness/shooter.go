package harness

import "fmt"

// ShooterWindow is a player of the game that `trunkline new --template shooter` writes.
type ShooterWindow struct{ *Tab }

// ShooterTransport is an expression for the transport that the shooter's page shows.
const ShooterTransport = `$("[aria-label=Transport]").textContent`

// Enter joins a quick match, waits until the expression isWanted is true, and holds the key that fires.
func (w ShooterWindow) Enter(name, isWanted string) {
	w.t.Helper()
	w.Submit("input[name=nickname]", name)
	w.WaitText("table[aria-label=Scores] .you", name)
	w.WaitUntil(isWanted)
	w.Call("Input.dispatchKeyEvent", Params{"type": "keyDown", "key": " ", "code": "Space"}, nil)
}

// EnterOver is like Enter, and wants a transport. For "websocket", the browser lacks WebTransport.
func (w ShooterWindow) EnterOver(name, transport string) {
	w.t.Helper()
	if transport == "websocket" {
		w.Prepare("delete globalThis.WebTransport")
	}
	w.Enter(name, fmt.Sprintf("%s === %q", ShooterTransport, transport))
}

// Prepare runs a script in the start screen, and after each reload.
func (w ShooterWindow) Prepare(script string) {
	w.t.Helper()
	w.WaitUntil(`$("input[name=nickname]")`)
	w.Call("Page.addScriptToEvaluateOnNewDocument", Params{"source": script, "runImmediately": true}, nil)
}
