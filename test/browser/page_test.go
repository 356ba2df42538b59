package browser

import (
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// The chat page queues messages while the room has no backend, and delivers them once a new backend attaches.
func TestChatPage(t *testing.T) {
	w := newFixture(t, 1)
	var mu sync.Mutex
	var lines []string // survives a backend restart, like the history file of the real example
	chat := sdk.Handlers{
		Message: func(r *sdk.Room, _ *sdk.Session, data []byte) {
			mu.Lock()
			defer mu.Unlock()
			lines = append(lines, "ann: "+string(data))
			_ = r.Broadcast([]byte(strings.Join(lines, "\n")))
		},
	}
	page, err := os.ReadFile("../../examples/chat/page.html")
	harness.Check(t, err)
	w.ServeHTML("/chat", strings.ReplaceAll(string(page), "localhost:8080", w.nodes[0].Client))
	stop := w.startBackend(chat)
	w.Run(`
		const frame = document.createElement("iframe");
		frame.src = "/chat";
		document.body.append(frame);
		await new Promise((resolve) => frame.onload = resolve);
		const { document: page, MutationObserver } = frame.contentWindow;
		globalThis.shows = (id, text) => new Promise((resolve) => {
			const look = () => page.getElementById(id).textContent === text && resolve();
			new MutationObserver(look).observe(page, { subtree: true, childList: true, characterData: true });
			look();
		});
		globalThis.say = (text) => {
			page.getElementById("line").value = text;
			page.getElementById("form").requestSubmit();
		};
		await shows("state", "connected");
		say("hello");
		await shows("log", "ann: hello");`, nil)
	stop()
	w.Run(`
		say("are you there?");
		await shows("log", "ann: hello" + "are you there? …\n");`, nil)
	w.startBackend(chat)
	w.Run(`await shows("log", "ann: hello\nann: are you there?");`, nil)
}
