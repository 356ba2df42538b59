//go:build e2e

package browser

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

const playerName = "Ann " + markup

// The later subtests show the records of the first. Every subtest also fails if a page logs an error.
func TestConsoleShowsThePast(t *testing.T) {
	browser, nodes := harness.StartBrowser(t), harness.NewCluster(t, 2, harness.NewLocalDev).Start()
	if !t.Run("a player's story", func(t *testing.T) { testStory(t, browser, nodes) }) {
		return
	}
	t.Run("pages", func(t *testing.T) { testRecordPages(t, browser, nodes[1]) })
	t.Run("zoom, comparison, table and export", func(t *testing.T) { testChartControls(t, browser, nodes[1]) })
	t.Run("wait without a next backend", func(t *testing.T) { testUnservedPlayer(t, browser) })
	t.Run("silent node", func(t *testing.T) {
		tab := browser.OpenWindow(t, consoleURL(nodes[1], "people?user=user-1"))
		tab.WaitText(".story", "Joined room arena at node n1")
		bob := browser.OpenWindow(t, consoleURL(nodes[1], "people?user=bob"))
		_, err := nodes[0].AdminAPI().DrainNode(t.Context(), nodes[0].Name, admin.NodeDrainRequest{Cancel: true})
		harness.Check(t, err)
		app := harness.DevApp
		harness.Backend{App: app, Name: "gamma"}.Attach(t, nodes[1])
		app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + nodes[0].Client}, Room: "hall", Token: app.IssueToken(t, nodes[0], "bob")})
		bob.WaitText(".story", "Joined room hall at node n1")
		nodes[0].Kill()
		bob.WaitText(".story", "The records of node n1 end here")
		tab.WaitText("p.bad", "Node n1 was silent")
		tab.WaitText(".story", "Joined room arena at node n1")
		tab.Click("nav a", "Usage")
		tab.WaitText(".plot:has(rect.silent)", "no records from n1")
	})
	t.Run("usage off", func(t *testing.T) {
		tab := browser.OpenWindow(t, consoleURL(harness.NewLocalDev(t, "--usage=off").Start(), "usage"))
		tab.AllowFailedRequests = true
		tab.WaitText("section.bad", "--usage")
		tab.Click("nav a", "Backends")
		tab.WaitText("section", "No backend is attached")
		tab.WaitText("section.bad", "--usage")
	})
}

func testStory(t *testing.T, browser *harness.Browser, nodes harness.Cluster) {
	app := harness.DevApp
	alpha := harness.Backend{App: app, Name: "alpha"}.Attach(t, nodes[1])
	tab := browser.OpenWindow(t, consoleURL(nodes[1], "people"))
	tab.Submit("[name=user]", playerName)
	tab.WaitText("section", "No event of "+playerName)

	token, err := sdk.IssueToken(sdk.Secret(app.Secret), sdk.UserToken{User: "user-1", Name: playerName})
	harness.Check(t, err)
	addrs := []string{"ws://" + nodes[0].Client, "ws://" + nodes[1].Client}
	client := app.Connect(t, sdk.ClientConfig{Addrs: addrs, InOrder: true, Room: "arena", Token: token})
	expectReply := func(backend string) {
		client.SendText(t, "hello")
		if reply := harness.ParseReply([]byte(harness.WaitNext(t, "a reply", &client.Messages))); reply.Backend != backend {
			t.Fatalf("backend %q replied, want %q", reply.Backend, backend)
		}
	}
	harness.WaitNext(t, "the client to join", &client.Connects)
	expectReply("alpha")
	harness.Backend{App: app, Name: "beta"}.Attach(t, nodes[1])
	alpha.Kill()
	expectReply("beta")
	harness.WaitFor(t, "the client to leave the draining node", func() bool {
		drain, err := nodes[0].AdminAPI().DrainNode(t.Context(), nodes[0].Name, admin.NodeDrainRequest{Clients: 100})
		return err == nil && drain.SDKClients == 0
	})
	harness.WaitNext(t, "the client to resume", &client.Connects)
	expectReply("beta")
	client.Stop()
	left := time.Now()

	// A busy machine can add a change of the round trip.
	const steps = `$$(".story li:not([data-kind=rtt-changed]) > div > span").map((step) => step.textContent)`
	want := regexp.MustCompile(`^Joined room arena at node n1 over websocket\.
Held, because backend alpha stopped serving room arena\. The client stayed connected\.
Continued on backend beta after [\d.]+ m?s\. The room had left alpha, because the backend crashed or lost its connection\.
Moved to node n2\.
Left room arena\. The client left \(code 1000\)\.$`)
	harness.Retry(t, 5*time.Second, func() error {
		if story := tab.WaitUntil(steps + `.join("\n") || "nothing"`); !want.MatchString(story) {
			return fmt.Errorf("the page tells this story, want %s:\n%s", want, story)
		}
		return nil
	})
	t.Logf("the story was complete %v after the player left", time.Since(left))
	tab.WaitUntil(`$$(".timeline .span:not(.held)").length === 2 && $$(".timeline .span.held").length === 1`)
	tab.WaitText(".story", "The client left a draining node")
	tab.WaitText(".timeline text", "n1 · websocket")
	tab.WaitText(".timeline text", "n2 · websocket")
	checkFitsPhone(tab)
}

func testUnservedPlayer(t *testing.T, browser *harness.Browser) {
	app, node := harness.DevApp, harness.NewLocalDev(t, "--hold=2s").Start()
	alpha := harness.Backend{App: app, Name: "alpha"}.Attach(t, node)
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "hall", Token: app.IssueToken(t, node, "bob")})
	client.SendText(t, "hello")
	harness.WaitNext(t, "a reply", &client.Messages)
	alpha.Kill()
	tab := browser.OpenWindow(t, consoleURL(node, "people?user=bob"))
	tab.WaitText(".story", "in room hall. The connection ended before a backend accepted")
	tab.Click("nav a", "Quality")
	tab.WaitText("[data-heading=Backends]", "alpha → the connection ended first")
	harness.Backend{App: app, Name: "beta"}.Attach(t, node)
	tab.Click("td a", "hall")
	tab.WaitText(".story", "Assigned to backend beta")
	tab.WaitText(".story", "A connection ended after a wait of")
	tab.WaitUntil(`Date.parse($$(".story time")[2]?.dateTime) - Date.parse($$(".story time")[1]?.dateTime) > 100`) // alpha ended earlier
}

func testRecordPages(t *testing.T, browser *harness.Browser, node *harness.Node) {
	tab := browser.OpenWindow(t, consoleURL(node, "usage"))
	checkFitsPhone(tab)
	for _, step := range []struct{ click, link, selector, want string }{
		{"nav a", "Usage", ".legend", "newcomers 1"},
		{".choices a", "By transport", ".legend", "websocket"},
		{".choices a", "2 years", "h2", "Joins · per day"},
		{"nav a", "Quality", ".legend", "handshake"},
		{"nav a", "Quality", "tr", "The client leftnone"},
		{"td a", "arena", ".story", "Left backend alpha: the backend crashed or lost its connection. The players waited"},
		{".story a", "alpha", "section", "This backend is not attached now"},
		{"nav a", "Backends", "[data-heading=Cause]", "crashed"},
		{"nav a", "People", "[data-heading=User]", playerName},
		{"td a", playerName, ".story", "Moved to node n2."},
		{"nav a", "Cluster", "[data-heading=Status]", "draining"},
	} {
		tab.Click(step.click, step.link)
		tab.WaitText(step.selector, step.want)
		checkFitsPhone(tab)
	}
}

func testChartControls(t *testing.T, browser *harness.Browser, node *harness.Node) {
	const joins = `$("section:has([aria-label=Joins])")`
	tab := browser.OpenWindow(t, consoleURL(node, "usage"))
	tab.WaitUntil(joins + `.querySelector("button").click(), true`)
	tab.WaitUntil(`$$(".chart-table td:last-child").some((cell) => cell.textContent === "1")`)
	link := tab.WaitUntil(joins + `.querySelector("a[download]").href`)
	if status, csv := node.Do("GET", link, nil, ""); status != 200 || !strings.Contains(csv, "joins") || strings.HasPrefix(csv, "{") {
		t.Errorf("the export has status %d and is not a CSV of joins: %.200s", status, csv)
	}

	var x, y, width float64
	_, err := fmt.Sscan(tab.WaitUntil(`(() => {
		const area = $("[aria-label=Joins]");
		area.scrollIntoView({ block: "center" });
		const { x, y, width } = area.getBoundingClientRect();
		return [x, y, width].join(" ");
	})()`), &x, &y, &width)
	harness.Check(t, err)
	mouse := func(event string, share float64) {
		tab.Call("Input.dispatchMouseEvent", harness.Params{"type": event, "x": x + share*width, "y": y + 50, "button": "left", "clickCount": 1}, nil)
	}
	mouse("mousePressed", 0.25)
	mouse("mouseMoved", 0.5)
	tab.WaitText(".tooltip", "joins")
	mouse("mouseReleased", 0.5)
	// A new cluster's chart has ten minutes, and the drag has selected a quarter of them.
	tab.WaitUntil(`(([from, to]) => Math.round((to - from) / 15000) === 10)($$(".toolbar time").map((time) => Date.parse(time.dateTime)))`)
	tab.WaitUntil(joins + `.querySelector(".legend b")?.textContent !== "1"`)
	tab.Click("a", "Reset zoom")
	tab.WaitText(".choices [aria-current]", "1 hour")
	tab.WaitUntil(`history.back(), true`)
	tab.Click("a", "Reset zoom")
	tab.WaitText(".choices [aria-current]", "1 hour")

	tab.Click("a", "Compare with the week before")
	tab.WaitText(".chart-table th", "joins, week before")
	tab.WaitText("h2", "Joins · per hour")
}
