//go:build e2e

package browser

import (
	"bufio"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	storyExample       = "../../examples/story"
	storyWebhookSecret = "the webhook's secret"
	storyPrompt        = "<img src=x> cats"
)

// recordStoryPage is a script that records every text that the page shows for the first story, and every change of its connection.
const recordStoryPage = `(() => {
	globalThis.texts = [];
	globalThis.statuses = new Set();
	new MutationObserver(() => {
		texts.push(document.querySelector("article p")?.textContent ?? "");
		statuses.add(document.querySelector("#status").textContent);
	}).observe(document.body, { childList: true, subtree: true });
	return true;
})()`

func TestStoryExamplePassesItsOwnTests(t *testing.T) { runExampleScript(t, storyExample, "test") }

func TestStoryIsPaidAndWrittenOnceThroughAKill(t *testing.T) {
	testenv.CountsMessages(t)
	s := startStory(t)
	backend := s.startBackend()
	ann, mia := s.signUp("ann"), s.signUp("mia")
	harness.Check(t, s.start("promote", "promote.ts", "mia").Wait())
	harness.StarterWindow{Tab: mia}.Reload()
	mia.WaitText("#people button", "Ban")
	ann.WaitUntil(`$$("#people li").length === 2 && !$("#people button")`)

	ann.Submit("#prompt", storyPrompt)
	ann.WaitText("#notice", "no credits")
	user := storyUser(ann)
	s.deliver("first", user, 10, http.StatusNoContent)
	s.deliver("first", user, 10, http.StatusNoContent)
	waitCredits(ann, 10)
	checkCursor(ann, mia, "ann", 25)

	ann.WaitUntil(recordStoryPage)
	mia.WaitUntil(recordStoryPage)
	ann.Submit("#prompt", storyPrompt)
	mia.WaitText(".writing p", "a lighthouse keeper")
	waitCredits(ann, 9)

	backend.Kill()
	s.deliver("second", user, 100, http.StatusServiceUnavailable)
	s.startBackend()
	s.deliver("second", user, 100, http.StatusNoContent)
	s.deliver("first", user, 10, http.StatusNoContent)
	for _, tab := range []*harness.Tab{ann, mia} {
		tab.WaitText(".done p", "a retired dragon heard of "+storyPrompt)
		tab.WaitUntil(`$$("article").length === 1 && !$("img") && $("article p").textContent.endsWith("The end.")`)
		tab.WaitUntil(`texts.some((text) => text.endsWith("dragon")) && !texts.some((text) => /keeper.*(Once|dragon)/.test(text))`)
		tab.WaitUntil(`[...statuses].every((status) => ["connected", "waiting for the server"].includes(status))`)
	}
	if keys := s.modelKeys.All(); len(keys) != 2 || keys[0] == "" || keys[0] != keys[1] {
		t.Errorf("the model got the idempotency keys %q, want the same one twice", keys)
	}
	waitCredits(ann, 109)
	waitCredits(mia, 0)
	mia.Click("#buy", "")
	harness.WaitFor(t, "the provider's duplicate", func() bool { return strings.Count(s.mocks.Log(), "got 204") == 2 })
	waitCredits(mia, 5)
	checkCursor(ann, mia, "ann", 50)
	checkCursor(mia, ann, "mia", 75)

	mia.Click("#people button", "Kick")
	ann.WaitText("#notice", "kicked")
	harness.StarterWindow{Tab: ann}.Reload()
	ann.WaitText("#people", "ann")
	mia.Click("#people button", "Ban")
	ann.WaitText("#notice", "banned")
	ann.WaitUntil(`$("#status").textContent === "closed" && $("main").hidden`)
	ann.Click("#logout", "")
	logInToStory(ann, "ann", "Log in")
	ann.WaitText("#notice", "banned")
	mia.WaitUntil(`$("#people").textContent === "mia" && !$("#cursors span")`)
}

// story runs the programs of examples/story, as its run.sh does.
type story struct {
	t         *testing.T
	node      *harness.Node
	browser   *harness.Browser
	mocks     *harness.Process
	url       string
	env       []string
	modelKeys eventlog.Log[string] // the idempotency key of each request to the model
}

func runExampleScript(t *testing.T, example string, args ...string) {
	needPackagesOf(t, example)
	cmd := exec.Command("npm", append([]string{"run"}, args...)...)
	cmd.Dir, cmd.Env = example, append(os.Environ(), "TRUNKLINE="+harness.Binary(t))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("npm run %s: %v\n%s", args[0], err, out)
	}
}

func needPackagesOf(t *testing.T, example string) {
	testenv.NeedTools(t, "node", "npm")
	if _, err := os.Stat(example + "/node_modules"); err != nil {
		testenv.SkipOrFail(t, "the npm packages are not installed; run 'make npm'")
	}
}

// startStory starts everything but the backend.
func startStory(t *testing.T) *story {
	needPackagesOf(t, storyExample)
	ip := harness.NewIP()
	node := harness.NewLocalDev(t, "--hold=44s").Start() // a busy machine is slow to start the second backend
	s := &story{t: t, node: node, url: "http://" + ip + ":3000"}
	mocksURL := "http://" + ip + ":3001"
	model := httptest.NewServer(s.stallFirstStream(mocksURL))
	t.Cleanup(model.Close)
	s.env = append(os.Environ(), "HOST="+ip, "PORT=3000", "NODE_URL=http://"+s.node.Client, "APP_SECRET="+harness.DevApp.Secret,
		"STORE_DIR="+t.TempDir(), "SESSION_SECRET=the session's secret", "WEBHOOK_SECRET="+storyWebhookSecret,
		"WEBHOOK_URL="+s.url+"/webhook", "PROVIDER_URL="+mocksURL, "MODEL_URL="+model.URL, "MS_PER_WORD=20")
	s.mocks = s.start("mocks", "mocks/main.ts")
	s.start("web", "web/main.ts")
	s.browser = harness.StartBrowser(t)
	harness.WaitFor(t, "the servers to listen", func() bool { return listens(ip+":3000") && listens(ip+":3001") })
	return s
}

func (s *story) start(name string, args ...string) *harness.Process {
	cmd := exec.Command("node", append([]string{"--import", "tsx"}, args...)...)
	cmd.Dir, cmd.Env = storyExample, s.env
	return harness.Start(s.t, name, cmd, nil)
}

func (s *story) startBackend() *harness.Process {
	backend := s.start("backend", "backend.ts")
	harness.WaitFor(s.t, "the backend to attach", func() bool { return strings.Contains(backend.Log(), "attached to") })
	return backend
}

// stallFirstStream relays the mock model. The first stream stalls after the word "keeper", so that the kill always interrupts it.
func (s *story) stallFirstStream(modelURL string) http.HandlerFunc {
	return func(out http.ResponseWriter, r *http.Request) {
		s.modelKeys.Add(r.Header.Get("Idempotency-Key"))
		response, err := http.Post(modelURL+r.URL.Path, "application/json", r.Body)
		if err != nil {
			http.Error(out, err.Error(), http.StatusBadGateway)
			return
		}
		defer response.Body.Close()
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			fmt.Fprintln(out, lines.Text())
			_ = http.NewResponseController(out).Flush()
			if strings.Contains(lines.Text(), "keeper") {
				<-r.Context().Done()
				return
			}
		}
	}
}

func (s *story) signUp(name string) *harness.Tab {
	tab := s.browser.OpenPrivateWindow(s.t, s.url)
	logInToStory(tab, name, "Sign up")
	tab.WaitText("#people", name)
	return tab
}

// deliver sends a signed webhook request, as a payment provider does.
func (s *story) deliver(order, user string, credits, wantStatus int) {
	s.t.Helper()
	body := fmt.Sprintf(`{ "type": "order.paid", "order": { "id": %q, "user": %q, "credits": %d } }`, order, user, credits)
	timestamp, mac := fmt.Sprint(time.Now().Unix()), hmac.New(sha256.New, []byte(storyWebhookSecret))
	mac.Write([]byte(timestamp + "." + body))
	header := http.Header{
		"Content-Type": {"application/json"}, "Webhook-Timestamp": {timestamp}, "Webhook-Signature": {fmt.Sprintf("%x", mac.Sum(nil))},
	}
	if status, response := s.node.Do("POST", s.url+"/webhook", header, body); status != wantStatus {
		s.t.Fatalf("the webhook responded to order %s with %d %q, want %d", order, status, response, wantStatus)
	}
}

func logInToStory(tab *harness.Tab, name, button string) {
	tab.WaitUntil(fmt.Sprintf(`!$("#login").hidden && ($("#name").value = %q, $("#password").value = "correct horse")`, name))
	tab.Click("#login button", button)
}

// storyUser returns the user ID in the token that the web server issues to the tab.
func storyUser(tab *harness.Tab) string {
	tab.WaitUntil(`fetch("/token", { method: "POST" }).then((response) => response.text()).then((text) => globalThis.token = text)`)
	return tab.WaitUntil(`JSON.parse(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"))).sub`)
}

func waitCredits(tab *harness.Tab, want int) {
	tab.WaitUntil(fmt.Sprintf(`$("#credits").textContent === "%d"`, want))
}

// checkCursor moves a user's mouse to a percentage of the window's width, and waits until the other window shows the cursor there.
func checkCursor(from, to *harness.Tab, name string, percent int) {
	var x float64
	_, _ = fmt.Sscan(from.WaitUntil(fmt.Sprintf("innerWidth * %d / 100", percent)), &x)
	from.Call("Input.dispatchMouseEvent", harness.Params{"type": "mouseMoved", "x": x, "y": 120}, nil)
	to.WaitUntil(fmt.Sprintf(`$("#cursors").textContent === %q && Math.round(parseFloat($("#cursors span").style.left)) === %d`, name, percent))
}
