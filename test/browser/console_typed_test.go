//go:build e2e

package browser

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// hostile must appear as hostileShown wherever the console shows a typed room's data.
const (
	hostile      = markup + "\u202eevil\x1b[31m\u0085"
	hostileShown = markup + `\u202eevil\u001b[31m\u0085`
)

// countRequests makes the page count its requests to the inspector, and those for the rest of a room's page.
const countRequests = `
	globalThis.counts = { inspect: 0, why: 0, open: 0, mostOpen: 0 };
	const original = fetch;
	globalThis.fetch = async (url, options) => {
		if (url.includes("/why")) counts.why++;
		if (!url.includes("/inspect")) return original(url, options);
		counts.inspect++;
		counts.mostOpen = Math.max(counts.mostOpen, ++counts.open);
		await globalThis.delay;
		return original(url, options).finally(() => counts.open--);
	};`

// typedFixture is a node and a store for the rooms of testdata/typed-backend.mjs.
type typedFixture struct {
	t       *testing.T
	browser *harness.Browser
	node    *harness.Node
	store   string
	isNew   bool // whether the browser has never inspected a story or a match
}

func newTypedFixture(t *testing.T, browser *harness.Browser) *typedFixture {
	return &typedFixture{t: t, browser: browser, node: harness.NewLocalDev(t).Start(), store: t.TempDir()}
}

func (w *typedFixture) startBackend(name string, args ...string) *harness.Process {
	cmd := exec.Command("node", append([]string{"testdata/typed-backend.mjs"}, args...)...)
	cmd.Env = append(os.Environ(), "NODE_URL="+w.node.Tunnel, "APP_SECRET="+harness.DevApp.Secret, "STORE_DIR="+w.store, "BACKEND_NAME="+name)
	backend := harness.Start(w.t, name, cmd, nil)
	harness.WaitFor(w.t, "the backend to attach", func() bool { return strings.Contains(backend.Log(), "attached to") })
	return backend
}

// open loads a page with countRequests, in a window that is tall enough to show the panel.
func (w *typedFixture) open(url string) *harness.Tab {
	tab := w.browser.OpenPrivateWindow(w.t, "about:blank")
	tab.Call("Page.addScriptToEvaluateOnNewDocument", harness.Params{"source": countRequests}, nil)
	if !w.isNew {
		source := fmt.Sprintf(`for (const kind of ["story", "match"]) localStorage.setItem("typed-kind %s " + kind, "")`, harness.DevApp.ID)
		tab.Call("Page.addScriptToEvaluateOnNewDocument", harness.Params{"source": source}, nil)
	}
	tab.Call("Emulation.setDeviceMetricsOverride", harness.Params{"width": 1200, "height": 900, "deviceScaleFactor": 1, "mobile": false}, nil)
	tab.Call("Page.navigate", harness.Params{"url": url}, nil)
	return tab
}

func (w *typedFixture) openPage(page, room string) *harness.Tab {
	return w.open(consoleURL(w.node, page+"?room="+room))
}

// openStory joins story:1 in the playground, and then opens that room's page.
func (w *typedFixture) openStory() (play, room *harness.Tab) {
	play = w.openPage("play", "story:1")
	play.WaitText("#view-1 .leaf", "count: 0")
	return play, w.openPage("room", "story:1")
}

// makeCall submits the first player's call form.
func makeCall(tab *harness.Tab, name, input string) {
	tab.WaitUntil(fmt.Sprintf(`$("#player-1 [name=input]").value = %q, true`, input))
	tab.Submit("#player-1 [name=name]", name)
}

// checkNoInspection checks that a room's page refreshes three times without a request to the inspector.
func checkNoInspection(t *testing.T, tab *harness.Tab) {
	t.Helper()
	before := tab.WaitUntil(`globalThis.whyBefore = counts.why, String(counts.inspect)`)
	if after := tab.WaitUntil(`counts.why >= whyBefore + 3 && String(counts.inspect)`); after != before {
		t.Errorf("the number of requests to the inspector grew from %s to %s", before, after)
	}
}

func TestConsoleWithTypedRooms(t *testing.T) {
	testenv.NeedTools(t, "node")
	browser := harness.StartBrowser(t)
	for name, test := range map[string]func(*testing.T, *harness.Browser){
		"calls and hostile text": testTypedCallsAndHostileText,
		"edit":                   testEditState,
		"missing room":           testMissingRoomIsNotListed,
		"no default room":        testPlaygroundAsksForAKind,
		"large state":            testLargeState,
		"polling":                testInspectorPolling,
		"backend kill":           testInspectionThroughAKill,
		"inspection off":         testInspectionOff,
		"first inspection":       testFirstInspectionNeedsAClick,
		"slow tick":              testSlowTickIsShown,
		"share link":             testShareLinkSeesNoState,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, browser)
		})
	}
}

func testTypedCallsAndHostileText(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	w.startBackend("first", "inspect")
	play, room := w.openStory()
	play.WaitUntil(`$$("#calls option").some(({ value }) => value === "add") && !$("#request")`)
	play.WaitText("pre", `game.story("1")`)
	play.Click("#player-2 button", "Join")
	play.WaitText("#view-2 .leaf", "count: 0")

	input, _ := json.Marshal(hostile)
	for _, c := range []struct{ name, input, want string }{
		{"add", "2", "add returned 2"},
		{"add", "{two}", "The input is not valid JSON."},
		{"typo", "", "typo was refused: unknown-call"},
		{"say", string(input), "say succeeded"},
		{"reject", string(input), "reject was refused: forbidden (" + hostileShown + ")"},
		{"fail", string(input), "fail failed"},
		{"plan", string(input), "plan succeeded"},
	} {
		makeCall(play, c.name, c.input)
		play.WaitText("#player-1 .log div div", c.want)
	}
	play.WaitText("#view-2 .leaf", "count: 2")
	play.WaitText("#player-2 .received", `Event said "`+hostileShown+`"`)

	room.WaitText("#inspection .leaf", "count: 2")
	room.WaitText("#inspection .leaf", "epoch: 1.5") // the console parses the epochs of other responses as strings
	room.Click("#inspection .json button", hostileShown)
	room.WaitText("#inspection .children .leaf", `text: "`+hostileShown+`"`)
	room.WaitText(".online", "2 users online")
	room.WaitText(".alarm", "Alarm at")
	for heading, want := range map[string]string{
		"Task": "reminder", "Key": "tomorrow", "Status": "scheduled", "Input": hostileShown,
		"Function": "fail", "User": "playground-", "Message": hostileShown,
	} {
		room.WaitText("#inspection [data-heading="+heading+"]", want)
	}
	for _, tab := range []*harness.Tab{play, room} {
		tab.WaitUntil(`!$("main img") && !/[\u202e\x1b\x85]/.test($("main").textContent)`)
		checkFitsPhone(tab)
	}

	play.AllowFailedRequests = true // the inspector responds with 404 until the room exists
	play.Submit("[name=room]", "match:1")
	play.WaitText("#view-1", "No view has arrived.")
	makeCall(play, "create", "4")
	play.WaitText("#view-1 .leaf", "seats: 4")
}

// replaceInEditor replaces the first match in the editor's text, as if the user had typed it.
func replaceInEditor(tab *harness.Tab, old, replacement string) {
	tab.WaitUntil(fmt.Sprintf(`$("textarea").focus(), globalThis.at = $("textarea").value.indexOf(%q),
		$("textarea").setSelectionRange(at, at + %d), at >= 0`, old, len(old)))
	tab.Call("Input.insertText", harness.Params{"text": replacement}, nil)
}

func testEditState(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	w.startBackend("first", "inspect")
	play, room := w.openStory()
	text, _ := json.Marshal(hostile + " שלום\r\n")
	makeCall(play, "say", string(text))
	room.WaitText(".json button", hostileShown)
	state := func() string {
		inspection, err := w.node.AdminAPI().InspectRoom(t.Context(), harness.DevApp.ID, "story:1")
		harness.Check(t, err)
		return string(inspection.State)
	}
	before := state()

	room.Click("#inspection button", "Edit")
	replaceInEditor(room, `"count": 0`, `"count": oops`)
	room.Click(".editor button", "Save")
	room.WaitText(".editor .bad", "not valid JSON")
	replaceInEditor(room, "oops", "1e999")
	room.Click(".editor button", "Save")
	room.WaitText(".editor .bad", "too large")
	replaceInEditor(room, "1e999", "40")
	checkAsksFirst(t, room, ".editor button", "Save", "Replace the state of story:1?")
	room.Click(".editor button", "Save")
	room.WaitText(".notice", "Saved the state of story:1.")
	play.WaitText("#view-1 .leaf", "count: 40")
	if got, want := state(), strings.Replace(before, `"count":0`, `"count":40`, 1); got != want {
		t.Errorf("the state is %s, want %s", got, want)
	}

	// A player changes the room during the next edit, and the page has read that change before the operator saves.
	room.WaitText(".json .leaf", "count: 40")
	room.Click("#inspection button", "Edit")
	replaceInEditor(room, `"count": 40`, `"count": 500`)
	makeCall(play, "add", "1")
	room.WaitText(".json .leaf", "count: 41")
	room.AllowFailedRequests = true
	room.Click(".editor button", "Save")
	room.WaitText(".editor .bad", "Nothing was saved")
	room.WaitUntil(`$("textarea").value.includes('"count": 500')`)
	if got := state(); !strings.Contains(got, `"count":41`) {
		t.Errorf("the outdated edit changed the state to %s", got)
	}
	checkFitsPhone(room)

	room.Click(".editor button", "Start over")
	replaceInEditor(room, `"count": 41`, `"count": 501`)
	room.Click(".editor button", "Save")
	play.WaitText("#view-1 .leaf", "count: 501")
}

func testMissingRoomIsNotListed(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	w.startBackend("first", "inspect")
	for _, name := range []string{"story:typo", "match:typo"} {
		room := w.openPage("room", name)
		room.AllowFailedRequests = true
		room.Click("#inspection button", "Load and inspect")
		room.WaitText("#inspection p", "the room does not exist")
	}
	// The backend would also unload them after its releaseAfter of 30 s.
	harness.Retry(t, 10*time.Second, func() error {
		if rooms := w.node.Rooms(harness.DevApp); len(rooms) > 0 {
			return fmt.Errorf("the node lists %v", rooms)
		}
		return nil
	})
}

func testPlaygroundAsksForAKind(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	w.startBackend("first", "inspect")
	first := w.open(consoleURL(w.node, "play"))
	first.WaitText("h1", "Choose a room")
	first.Submit("[name=room]", "story:1")
	first.WaitText("#view-1 .leaf", "count: 0")

	second := w.open(consoleURL(w.node, "rooms"))
	second.WaitText("td a", "story:1")
	second.Click("nav a", "Playground")
	second.Click(".room-tiles a", "story:1")
	second.WaitText("#view-1 .leaf", "count: 0")

	// A room that the user has chosen keeps its error.
	second.Submit("[name=room]", "stroy:1")
	second.WaitText("#player-1 .bad", "unknown kind of room")
}

func testLargeState(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	w.startBackend("first", "inspect")
	play, room := w.openStory()
	makeCall(play, "grow", "")
	room.Click(".json button", "deep")
	// Each poll expands one more level.
	room.WaitUntil(`$$(".json [aria-expanded=false]").find((button) => button.textContent.startsWith("next"))?.click(),
		$$(".json .leaf").some((leaf) => leaf.textContent === 'next: "bottom"')`)
	for _, label := range []string{"items 20,000 items", "10000 … 19999", "19900 … 19999", "19999 1 key", "long 100,000 characters"} {
		room.Click(".json button[aria-expanded=false]", label)
	}
	room.WaitText(".json .leaf", `label: "item 19999"`)
	room.WaitUntil(`$$("#inspection *").length < 3000 && $("#inspection").textContent.length < 60000`)

	room.WaitUntil(`getSelection().selectAllChildren($(".json .leaf")), true`)
	room.WaitText("#inspection h2", "paused while text is selected")
	makeCall(play, "add", "1")
	play.WaitText("#view-1 .leaf", "count: 1")
	room.WaitUntil(`globalThis.before ??= counts.inspect, counts.inspect >= before + 2`)
	room.WaitUntil(`String(getSelection()).trim() === "count: 0"`)
	room.WaitUntil(`getSelection().empty(), true`)
	room.WaitText(".json .leaf", "count: 1")
	room.WaitText(".json .leaf", `label: "item 19999"`)
	checkFitsPhone(room)
}

func testInspectorPolling(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	w.startBackend("first", "inspect")
	room := w.openPage("room", "story:1")
	room.AllowFailedRequests = true
	room.Click("#inspection button", "Load and inspect")
	room.WaitText("#inspection p", "the room does not exist")
	checkNoInspection(t, room)
	makeCall(w.openPage("play", "story:1"), "add", "1")
	room.WaitText(".json .leaf", "count: 1")

	room.WaitUntil(`globalThis.delay = new Promise((resolve) => globalThis.resume = resolve)`)
	room.WaitText("#inspection h2", "waiting for the room")
	room.WaitUntil(`resume(), counts.mostOpen === 1`)

	room.WaitUntil(`$("main").style.paddingTop = "2000px"`)
	checkNoInspection(t, room)
	room.WaitUntil(`globalThis.before ??= counts.inspect, $("#inspection").scrollIntoView(), counts.inspect > before`)

	var window struct{ WindowID int }
	room.Call("Browser.getWindowForTarget", harness.Params{}, &window)
	room.Call("Browser.setWindowBounds", harness.Params{"windowId": window.WindowID, "bounds": harness.Params{"windowState": "minimized"}}, nil)
	before := room.WaitUntil(`document.hidden && (globalThis.hiddenAt = performance.now(), counts.inspect)`)
	// A hidden page sends no requests at all, so only the clock shows that two refreshes were due.
	if after := room.WaitUntil(`performance.now() > hiddenAt + 2500 && counts.inspect`); after != before {
		t.Errorf("the number of requests from a hidden page grew from %s to %s", before, after)
	}
}

func testInspectionThroughAKill(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	first := w.startBackend("first", "inspect")
	play, room := w.openStory()
	play.AllowFailedRequests, room.AllowFailedRequests = true, true // a request may be in flight during a kill
	makeCall(play, "add", "1")
	room.WaitText(".json .leaf", "count: 1")

	first.Kill()
	makeCall(play, "add", "10")
	room.WaitText("#inspection h2", "last read at")
	room.WaitText(".json .leaf", "count: 1")
	second := w.startBackend("second", "inspect")
	play.WaitText("#player-1 .received", "add returned 11")
	room.WaitText(".json .leaf", "count: 11")

	// An empty room stays unloaded after its backend has stopped, until the operator asks for it.
	play.Click("#player-1 button", "Leave")
	room.WaitText(".online", "0 users online")
	room.Click("nav a", "Backends")
	room.WaitUntil(`!$("#inspection") && !counts.open`)
	second.Stop()
	w.startBackend("third", "inspect")
	room = w.openPage("room", "story:1")
	room.WaitText("#inspection", "Inspecting a typed room loads it")
	room.WaitUntil(`counts.why >= 2 && counts.inspect === 0`)
	room.Click("#inspection button", "Load and inspect")
	room.WaitText(".json .leaf", "count: 11")
}

func testInspectionOff(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	first := w.startBackend("first")
	play, room := w.openStory()
	play.AllowFailedRequests, room.AllowFailedRequests = true, true
	makeCall(play, "add", "3")
	play.WaitText("#view-1 .leaf", "count: 3")
	room.WaitText("#inspection code", "inspect: true")
	checkNoInspection(t, room)
	play.WaitUntil(`!$("#calls option")`)

	// A plain message also reveals a typed room, for backends that are older than the inspector.
	play.WaitUntil(`$("#protocol").value = "messages", $("#protocol").dispatchEvent(new Event("change"))`)
	play.Click("#player-1 button", "Join")
	play.Submit("#player-1 [name=message]", "hello")
	play.WaitText("#player-1 button", "Join and call")
	makeCall(play, "add", "1")
	play.WaitText("#view-1 .leaf", "count: 4")

	w.startBackend("second", "inspect")
	first.Stop()
	room.WaitText(".json .leaf", "count: 4")
	play.WaitUntil(`$("#calls option")`)
}

func testFirstInspectionNeedsAClick(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	w.isNew = true
	backend := w.startBackend("first", "inspect")
	tabs := map[string]*harness.Tab{}
	for name, want := range map[string]string{"plain:sturdy": "This room has no inspector", "plain:fragile": "inspect"} {
		config := sdk.ClientConfig{Addrs: []string{"ws://" + w.node.Client}, Room: name, Token: harness.DevApp.IssueToken(t, w.node, "ann")}
		harness.WaitNext(t, "the join", &harness.DevApp.Connect(t, config).Connects)
		tabs[name] = w.openPage("room", name)
		tabs[name].AllowFailedRequests = true
		tabs[name].WaitUntil(`counts.why >= 2 && counts.inspect === 0`)
		tabs[name].Click("#inspection button", "Inspect")
		tabs[name].WaitUntil(`counts.inspect && !counts.open`)
		tabs[name].WaitText("#inspection p", want)
	}
	for name, tab := range tabs {
		tab.WaitUntil(`counts.why >= 7`) // longer than the pause before a retry
		if got := strings.Count(backend.Log(), "request to "+name+": "); got != 1 {
			t.Errorf("%s got %d requests, want 1", name, got)
		}
	}

	play := w.openPage("play", "plain:sturdy")
	play.Submit("#player-1 [name=message]", "hello")
	play.WaitText("#player-1 .received", "hello")
	play.WaitUntil(`counts.inspect === 0`)

	// One inspected room reveals its kind.
	play.Submit("[name=room]", "story:1")
	play.WaitText("pre", "story:1")
	play.WaitUntil(`$("#protocol").value = "calls", $("#protocol").dispatchEvent(new Event("change"))`)
	play.WaitUntil(`$("#calls option")`)
	play.Submit("[name=room]", "story:2")
	play.WaitText("pre", `game.story("2")`)
}

func testSlowTickIsShown(t *testing.T, browser *harness.Browser) {
	w := newTypedFixture(t, browser)
	backend := w.startBackend("first", "inspect")
	config := sdk.ClientConfig{Addrs: []string{"ws://" + w.node.Client}, Room: "arena:1", Token: harness.DevApp.IssueToken(t, w.node, "ann")}
	harness.WaitNext(t, "the join", &harness.DevApp.Connect(t, config).Connects)

	room := w.openPage("room", "arena:1")
	room.Click("#inspection button", "Inspect")
	room.WaitText("h1", "arena:1")
	room.WaitText(".exceptions [data-heading=Function]", "arena.tick")
	message := room.WaitUntil(`$$(".exceptions [data-heading=Message]").at(-1).textContent`) // the oldest
	var millis int
	if _, err := fmt.Sscanf(message, "took %d ms with its inputs and views, which exceeds its interval of 50 ms", &millis); err != nil || millis < 120 {
		t.Errorf("the console shows %q, want a duration of at least 120 ms and the interval", message)
	}
	harness.WaitFor(t, "the same report in the log", func() bool { return strings.Contains(backend.Log(), `arena.tick in room "arena:1" `+message) })
}

func testShareLinkSeesNoState(t *testing.T, browser *harness.Browser) {
	tokenFile := filepath.Join(t.TempDir(), "admin-token")
	harness.Check(t, os.WriteFile(tokenFile, []byte(strings.Repeat("0123456789abcdef", 2)), 0o600))
	w := &typedFixture{t: t, browser: browser, node: harness.NewServe(t, "--admin-token-file", tokenFile).Start(), store: t.TempDir()}
	w.startBackend("first", "inspect")
	token, _ := harness.DevApp.Login(t, w.node, "Ann")
	config := sdk.ClientConfig{Addrs: []string{"ws://" + w.node.Client}, Room: "story:1", Token: token}
	harness.WaitNext(t, "the join", &harness.DevApp.Connect(t, config).Connects)
	link, err := w.node.CLI("apps", "share", harness.DevApp.ID, "--admin", w.node.Admin, "--admin-token-file", tokenFile)
	harness.Check(t, err)

	tab := w.open(strings.TrimSpace(string(link)))
	tab.Click(".room-tiles a", "story:1")
	tab.WaitText("td", "Ann")
	tab.WaitUntil(`counts.why >= 3 && counts.inspect === 0 && !$("#inspection")`)

	// The app's secret shows the state in the same tab.
	tab.AllowFailedRequests = true // after the logout
	tab.Click("header button", "Log out")
	tab.Submit("main input", harness.DevApp.Secret)
	tab.WaitText(".json .leaf", "count: 0")
}
