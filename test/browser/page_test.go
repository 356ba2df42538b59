//go:build e2e

package browser

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// openExample loads an example's page in two frames. The global variables `ann` and `bob` hold their windows.
func (w *fixture) openExample(name string) {
	page, err := os.ReadFile("../../examples/" + name + "/page.html")
	harness.Check(w.t, err)
	w.ServeHTML("/example", strings.ReplaceAll(string(page), "localhost:8080", w.nodes[0].Client))
	w.Run(`
		globalThis.sockets = new Set();
		for (const name of ["ann", "bob"]) {
			const frame = Object.assign(document.createElement("iframe"), { src: "/example", width: 600, height: 400 });
			document.body.append(frame);
			await new Promise((resolve) => frame.onload = resolve);
			globalThis[name] = frame.contentWindow;
			const { prototype } = frame.contentWindow.WebSocket, { send } = prototype;
			prototype.send = function (data) {
				sockets.add(this);
				send.call(this, data);
			};
		}
		globalThis.untilBoth = async (condition) => {
			// The conditions read the pages, which have no events for them, so this polls.
			while (![ann, bob].every(condition)) await new Promise((resolve) => setTimeout(resolve, 10));
		};`, nil)
}

func (w *fixture) checkBothStayedConnected() {
	var states string
	w.Run(`return [...sockets].map((socket) => socket.readyState === WebSocket.OPEN ? "open" : "closed").join()`, &states)
	if states != "open,open" {
		w.t.Errorf("the pages' sockets are %q, want one open socket each", states)
	}
}

// startExample runs an example backend that stores its rooms in dir, and waits until the backend is attached.
func (w *fixture) startExample(name, dir, program string, args ...string) *harness.Process {
	cmd := exec.Command(program, append(args, w.nodes[0].Tunnel)...)
	cmd.Dir, cmd.Env = "../../examples", append(os.Environ(), "TMPDIR="+dir)
	backend := harness.Start(w.t, name, cmd, nil)
	harness.WaitFor(w.t, "the backend to attach", func() bool { return strings.Contains(backend.Log(), "attached to") })
	return backend
}

// Proves rule 14.4.
func TestDrawingContinuesOnTheOtherBackend(t *testing.T) {
	testenv.NeedTools(t, "node")
	goProgram := harness.BuildGo(t, "examples/whiteboard")
	w, dir := newFixture(t, 1), t.TempDir()
	first := w.startExample("first", dir, "node", "whiteboard/backend.mjs")
	w.openExample("whiteboard")
	w.Run(`
		const rows = [];
		globalThis.drawAndAwait = async (page, language) => {
			const { left, top, width } = page.board.getBoundingClientRect(), row = 100 * (rows.length + 1);
			rows.push(row);
			for (const [type, clientX] of [["pointerdown", left], ["pointermove", left + width]]) {
				page.board.dispatchEvent(new PointerEvent(type, { buttons: 1, clientX, clientY: top + row * width / page.board.width }));
			}
			await untilBoth(({ board, state }) => state.textContent.includes(language) &&
				rows.every((y) => board.getContext("2d").getImageData(800, y, 1, 1).data[3] > 0));
		};
		await drawAndAwait(ann, "JavaScript");`, nil)
	second := w.startExample("second", dir, goProgram, "-node")
	first.Kill()
	w.Run(`await drawAndAwait(bob, "Go")`, nil)
	w.startExample("third", dir, "node", "whiteboard/backend.mjs")
	second.Kill()
	w.Run(`await drawAndAwait(ann, "JavaScript")`, nil)
	w.checkBothStayedConnected()
}
