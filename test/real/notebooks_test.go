//go:build e2e

package real

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The tests of this file follow examples/notebooks. They are not parallel, because Python and Chromium keep the processors busy,
// and other tests would miss their heartbeats.

const streamlitUpload = `(() => {
  const input = $("input[type=file]"), dropped = new DataTransfer();
  dropped.items.add(new File(["a,b"], "table.csv"));
  input.files = dropped.files;
  return input.dispatchEvent(new Event("change", { bubbles: true })), true;
})()`

// Proves rule processes.1.
func TestStreamlitRoomsOpenByLink(t *testing.T) {
	testenv.NeedTools(t, "streamlit")
	page := readNotebooksPage(t)
	node := harness.NewLocalDev(t, page.command(t, "dev ")[1:]...).Start()
	_, port, _ := net.SplitHostPort(node.Client)
	site := &notebookSite{t: t, app: harness.DevApp, origin: "http://*.localhost:" + port}
	site.startAgent(page.command(t, "streamlit run"), node)
	site.browser = harness.StartBrowserOn(t, nil, resolveOnly("*.localhost", node))
	harness.WaitFor(t, "the agent to attach", func() bool { return len(node.Backends(site.app)) > 0 })
	printed, err := node.CLI(append(page.command(t, "token --user"), "--admin", node.Admin)...)
	harness.Check(t, err)
	annsToken, isLink := strings.CutPrefix(strings.TrimSpace(string(printed)), site.url("plan")+"?token=")
	if !isLink {
		t.Fatalf("the page's command has printed %q, want a link to %s", printed, site.url("plan"))
	}

	const text, noteField = "[data-testid=stText]", "[data-testid=stChatInputTextArea]"
	ann := site.follow("plan", annsToken)
	ann.WaitText(text, "ann is in plan")
	ann.Submit(noteField, "first")
	ann.WaitText(text, "Notes: ['first']")
	ann.WaitUntil(streamlitUpload)
	ann.WaitText(text, "Files: ['table.csv']")
	if content, err := os.ReadFile(site.findFile("table.csv")); string(content) != "a,b" {
		t.Errorf("the upload has arrived as %q (%v)", content, err)
	}
	site.expectStrangersRefused("budget", ann, annsToken)
	site.expectStarts(1)

	bob := site.follow("budget", site.token("bob", "budget"))
	bob.WaitText(text, "bob is in budget")
	bob.Submit(noteField, "other")
	bob.WaitText(text, "Notes: ['other']")
	bob.WaitText(text, "Files: []")
	site.expectStrangersRefused("budget", ann, annsToken)
	ann.Submit(noteField, "second")
	ann.WaitText(text, "Notes: ['first', 'second']")
	site.expectStarts(2)
}

// longCell keeps its kernel busy until the file "finish" exists.
const longCell = `import time
open("begun", "w").close()
while not os.path.exists("finish"): time.sleep(0.1) # the interval of polling
open("result", "w").close()`

// Ann leaves while her kernel computes. Bob comes and leaves after that, so the end of his process shows that --idle has passed for hers.
//
// Proves rule processes.1.
func TestJupyterLabRoomsOpenByLinkAndOutliveIdleWhileBusy(t *testing.T) {
	testenv.NeedTools(t, "jupyter-lab")
	site := startLabSite(t)
	annsToken := site.token("ann", "plan")
	ann := site.openNotebook("plan", annsToken)
	site.expectStrangersRefused("budget", ann.Tab, annsToken)
	site.expectStarts(1)
	ann.run(longCell)
	harness.WaitFor(t, "the long cell to begin", func() bool { return site.findFile("begun") != "" })
	ann.leave()

	bob := site.openNotebook("budget", site.token("bob", "budget"))
	bob.run(`print("files:", [name for name in os.listdir() if name[0] != "."])`)
	bob.WaitText(cellOutput, "files: ['Untitled.ipynb']")
	site.expectStrangersRefused("plan", bob.Tab, site.token("bob", "budget"))
	bob.leave()
	harness.WaitFor(t, "the server without a busy kernel to stop", func() bool { return !bob.isServerRunning() })

	harness.Check(t, os.WriteFile(filepath.Join(filepath.Dir(site.findFile("begun")), "finish"), nil, 0o600))
	harness.WaitFor(t, "the other server to stop after its cell", func() bool { return !ann.isServerRunning() })
	if site.findFile("result") == "" {
		t.Error("the server has stopped before its kernel had finished")
	}
	site.expectStarts(2)
}

// labSite runs JupyterLab behind two nodes with a wildcard certificate from a file.
type labSite struct {
	*notebookSite
	cluster *webCluster
}

func startLabSite(t *testing.T) labSite {
	page, cluster, app := readNotebooksPage(t), startWebCluster(t), harness.NewApp("notes")
	_, err := cluster.entry.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: app.Secret, Settings: admin.Settings{Name: app.Name}})
	harness.Check(t, err)
	_, err = cluster.entry.CLI(append(page.command(t, "apps route set"), "--admin", cluster.entry.Admin)...)
	harness.Check(t, err)
	site := &notebookSite{t: t, app: app, origin: "https://" + roomHosts}
	args := slices.Insert(page.command(t, "jupyter-lab"), 1, "--idle", "4s")
	site.startAgent(append(args, "--allow-root"), cluster.owner)
	site.browser = harness.StartBrowserOn(t, nil, "--ignore-certificate-errors", resolveOnly(roomHosts, cluster.entry))
	harness.WaitFor(t, "the agent to attach", func() bool { return len(cluster.entry.Backends(app)) > 0 })
	return labSite{site, cluster}
}

const cellOutput = ".jp-OutputArea-output"

// notebook is a tab of JupyterLab with a new notebook.
type notebook struct {
	*harness.Tab
	serverPID int
}

// openNotebook follows a link, starts a notebook from the launcher, and runs a cell that shows which room's server it has.
func (s labSite) openNotebook(room, token string) notebook {
	s.t.Helper()
	n := notebook{Tab: s.follow(room, token)}
	defer s.keepInUse(room, token).Close()
	n.Click(`.jp-LauncherCard[data-category=Notebook]`, "Python")
	n.WaitText(".jp-StatusBar-TextItem", "| Idle")
	n.run(`import os; print(os.environ["TRUNKLINE_ROOM"], "has the server", os.getppid())`)
	n.WaitText(cellOutput, room+" has the server")
	var err error
	n.serverPID, err = strconv.Atoi(n.WaitUntil(fmt.Sprintf(`$(%q).textContent.match(/\d+/)`, cellOutput)))
	harness.Check(s.t, err)
	return n
}

// keepInUse opens a WebSocket to a room. On a slow machine, a page that is still loading may be silent for the test's short --idle.
func (s labSite) keepInUse(room, token string) net.Conn {
	dialer := ws.Dialer{
		TLSConfig: &tls.Config{RootCAs: s.cluster.roots},
		NetDial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, s.cluster.entry.Client)
		},
	}
	conn, _, _, err := dialer.Dial(harness.Context(s.t), strings.Replace(s.url(room), "https", "wss", 1)+"api/events/subscribe?token="+token)
	harness.Check(s.t, err)
	return conn
}

// run types code into the last cell, and presses Shift and Enter, which also adds the next cell.
func (n notebook) run(code string) {
	const editor = `$$(".jp-Notebook .cm-content").at(-1)`
	n.WaitUntil(editor + `.textContent === "" && (` + editor + `.focus(), document.activeElement === ` + editor + `)`)
	n.Call("Input.insertText", harness.Params{"text": code}, nil)
	n.WaitUntil(editor + `.textContent`)
	const shift = 8
	keys := harness.Params{"type": "rawKeyDown", "key": "Enter", "code": "Enter", "windowsVirtualKeyCode": 13, "modifiers": shift}
	n.Call("Input.dispatchKeyEvent", keys, nil)
}

func (n notebook) leave() { n.Call("Page.close", harness.Params{}, nil) }

func (n notebook) isServerRunning() bool { return syscall.Kill(n.serverPID, 0) == nil }
