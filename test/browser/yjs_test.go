//go:build e2e

package browser

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const yjsExample = "../../examples/yjs"

// Proves rule 17.7.
func TestYjsEditorsConvergeAfterTheServerIsKilled(t *testing.T) {
	testenv.CountsMessages(t)
	node, serverIP := harness.NewLocalDev(t).Start(), harness.NewIP()
	url, browser := buildYjsPage(t, node), harness.StartBrowser(t)
	startServer := func() *harness.Process {
		cmd := exec.Command("node", yjsExample+"/node_modules/.bin/y-websocket")
		cmd.Env = append(os.Environ(), "HOST="+serverIP, "PORT=13000")
		return harness.Start(t, "server", cmd, nil)
	}
	server := startServer()
	agent := exec.Command(harness.Binary(t), "agent", "--node", node.Tunnel, "ws://"+serverIP+":13000/{room}")
	agent.Env = []string{"HOME=" + t.TempDir()}
	harness.Start(t, "agent", agent, nil)
	harness.WaitFor(t, "the agent to attach", func() bool { return len(node.Backends(harness.DevApp)) > 0 })

	windows := map[string]*harness.Tab{"ann": browser.OpenWindow(t, url), "bob": browser.OpenWindow(t, url)}
	typeInBoth := func(state, word string) {
		for name, window := range windows {
			window.WaitText("#state", state)
			window.Call("Input.insertText", harness.Params{"text": fmt.Sprintf("[%s %s]", name, word)}, nil)
		}
	}
	// The brackets keep the typed words apart from the name at the other user's cursor.
	waitSameText := func(words ...string) {
		t.Helper()
		var texts []string
		for _, window := range windows {
			for _, word := range words {
				for name := range windows {
					window.WaitText(".cm-line", fmt.Sprintf("[%s %s]", name, word))
				}
			}
			texts = append(texts, window.WaitUntil(`$(".cm-line").textContent.match(/\[.*?]/g).join("")`))
		}
		if texts[0] != texts[1] {
			t.Errorf("the windows have different texts: %q", texts)
		}
	}
	typeInBoth("Connected", "before")
	waitSameText("before")
	server.Kill()
	typeInBoth("Waiting for the server", "meanwhile")
	startServer()
	waitSameText("before", "meanwhile")
}

// buildYjsPage builds the example as its script does, and returns the URL of a copy that uses the given node.
func buildYjsPage(t *testing.T, node *harness.Node) string {
	t.Helper()
	testenv.NeedTools(t, "node", "npm")
	if _, err := os.Stat(yjsExample + "/node_modules"); err != nil {
		testenv.SkipOrFail(t, "the npm packages are not installed; run 'make npm'")
	}
	harness.Check(t, harness.Start(t, "build", exec.Command("npm", "run", "--prefix", yjsExample, "build"), nil).Wait())
	dir := t.TempDir()
	for _, name := range []string{"page.html", "node_modules/.cache/editor.js"} {
		data, err := os.ReadFile(filepath.Join(yjsExample, name))
		harness.Check(t, err)
		path := filepath.Join(dir, name)
		harness.Check(t, os.MkdirAll(filepath.Dir(path), 0o700))
		harness.Check(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(data), "localhost:8080", node.Client)), 0o600))
	}
	return "file://" + dir + "/page.html"
}
