//go:build e2e

package real

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

const notebooksExample = "../../examples/notebooks"

// notebooksPage is the text of the example's README.
type notebooksPage string

func readNotebooksPage(t *testing.T) notebooksPage {
	text, err := os.ReadFile(filepath.Join(notebooksExample, "README.md"))
	harness.Check(t, err)
	return notebooksPage(text)
}

// command returns the arguments of the page's first trunkline command that contains text.
func (p notebooksPage) command(t *testing.T, text string) []string {
	t.Helper()
	match := regexp.MustCompile(`(?m)^trunkline (.*` + regexp.QuoteMeta(text) + `.*)$`).FindStringSubmatch(string(p))
	if match == nil {
		t.Fatalf("the README of examples/notebooks has no command with %q", text)
	}
	return strings.Fields(strings.ReplaceAll(match[1], "'", ""))
}

// copyNotebookFiles names its files, so that it leaves out the rooms of anyone who has run the example.
func copyNotebookFiles(t *testing.T, dir string) {
	for _, name := range []string{"app.py", ".streamlit/config.toml", "jupyter_rooms.py"} {
		text, err := os.ReadFile(filepath.Join(notebooksExample, name))
		harness.Check(t, err)
		file := filepath.Join(dir, name)
		harness.Check(t, os.MkdirAll(filepath.Dir(file), 0o700))
		harness.Check(t, os.WriteFile(file, text, 0o600))
	}
}

// notebookSite is an app whose rooms have hosts of their own, with one agent, and a browser that reaches nothing else.
type notebookSite struct {
	t       *testing.T
	app     harness.App
	origin  string // with * for the room
	browser *harness.Browser
	dir     string // the agent's directory and home
	agent   *harness.Process
}

// startAgent runs a command of the page in a copy of the example.
func (s *notebookSite) startAgent(args []string, node *harness.Node) {
	s.dir = s.t.TempDir()
	copyNotebookFiles(s.t, s.dir)
	secretFile := filepath.Join(s.dir, "app.secret")
	harness.Check(s.t, os.WriteFile(secretFile, []byte(s.app.Secret), 0o600))
	args = slices.Insert(args, 1, "--app-secret-file", secretFile, "--node", node.Tunnel, "--start-timeout", harness.Timeout.String())
	cmd := exec.Command(harness.Binary(s.t), args...)
	cmd.Dir = s.dir
	program, err := exec.LookPath(args[slices.Index(args, "--")+1])
	harness.Check(s.t, err)
	cmd.Env = []string{"HOME=" + s.dir, "PATH=" + filepath.Dir(program)} // JupyterLab would run any Node.js that it finds
	s.agent = harness.Start(s.t, "agent", cmd, nil)
	s.t.Cleanup(s.agent.Stop) // its processes must end before their directory is removed
}

func (s *notebookSite) url(room string) string { return strings.Replace(s.origin, "*", room, 1) + "/" }

func (s *notebookSite) token(user, room string) string {
	token, err := sdk.IssueToken(sdk.Secret(s.app.Secret), sdk.UserToken{User: user, Room: room})
	harness.Check(s.t, err)
	return token
}

// follow opens a link to a room in a browser profile of its own, and checks that the token leaves the address bar.
func (s *notebookSite) follow(room, token string) *harness.Tab {
	s.t.Helper()
	tab := s.browser.OpenPrivateWindow(s.t, s.url(room)+"?token="+token)
	tab.AllowHints, tab.AllowWarnings = true, true // JupyterLab warns of each plugin that is slow to start
	address := tab.WaitUntil(`location.host && location.href`)
	if !strings.HasPrefix(address, s.url(room)) || strings.Contains(address, "token") {
		s.t.Fatalf("the link to the room %s has led to %s", room, address)
	}
	return tab
}

// expectStrangersRefused tries a room without a login, and with the cookie and the token of another room's user.
func (s *notebookSite) expectStrangersRefused(room string, otherUser *harness.Tab, otherToken string) {
	s.t.Helper()
	visitor := s.browser.OpenPrivateWindow(s.t, "about:blank")
	s.expectRefused(visitor, s.url(room))
	s.expectRefused(visitor, s.url(room)+"favicon.ico")
	stranger := otherUser.OpenSibling("about:blank")
	s.expectRefused(stranger, s.url(room))
	s.expectRefused(stranger, s.url(room)+"?token="+otherToken)
}

func (s *notebookSite) expectRefused(tab *harness.Tab, url string) {
	s.t.Helper()
	tab.AllowFailedRequests = true
	tab.WaitUntil(`globalThis.isEarlierPage = true`)
	tab.Call("Page.navigate", harness.Params{"url": url}, nil)
	status := tab.WaitUntil(`!globalThis.isEarlierPage && performance.getEntriesByType("navigation")[0].responseStatus`)
	if status != "401" && status != "403" {
		s.t.Errorf("a stranger has got status %s at %s", status, url)
	}
}

func (s *notebookSite) expectStarts(want int) {
	s.t.Helper()
	if got := strings.Count(s.agent.Log(), "started a room's process"); got != want {
		s.t.Fatalf("the agent has started %d processes, want %d", got, want)
	}
}

// findFile returns the path of a file in a room's folder, or "" if no room has it.
func (s *notebookSite) findFile(name string) string {
	s.t.Helper()
	paths, err := filepath.Glob(filepath.Join(s.dir, "rooms", "*", name))
	harness.Check(s.t, err)
	if len(paths) > 1 {
		s.t.Fatalf("several rooms have %s: %q", name, paths)
	}
	return strings.Join(paths, "")
}

// resolveOnly returns the flag that lets Chromium reach the given hosts at a node, and no others.
func resolveOnly(hosts string, node *harness.Node) string {
	return fmt.Sprintf("--host-resolver-rules=MAP %s %s, MAP * ~NOTFOUND", hosts, node.Client)
}
