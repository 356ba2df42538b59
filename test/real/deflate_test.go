//go:build e2e

package real

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule web.9: A server behind the agent keeps its compression.
func TestServersKeepTheirCompression(t *testing.T) {
	// Not parallel, because it keeps the processors busy, and other tests would miss their heartbeats.
	needPackages(t)
	node := harness.NewDev(t).Start()
	peers := map[string]string{"deflate_peer.mjs": "node", "deflate_peer.py": debianPython}
	for server, interpreter := range peers {
		app, ip := harness.NewApp(server), harness.NewIP()
		var output eventlog.Log[string]
		harness.Start(t, server, exec.Command(interpreter, server, "server", ip), output.Add)
		harness.WaitNext(t, "the server to listen", &output)
		secret := filepath.Join(t.TempDir(), "app.secret")
		harness.Check(t, os.WriteFile(secret, []byte(app.Secret), 0o600))
		harness.Start(t, "agent", exec.Command(harness.Binary(t), "agent", "--app-secret-file", secret, "--node", node.Tunnel, "ws://"+ip+":13000"), nil)
		harness.WaitFor(t, "the agent to attach", func() bool { return len(node.Backends(app)) > 0 })
		for _, client := range []struct{ script, path string }{
			{"deflate_peer.mjs", "/room/a"},
			{"deflate_peer.py", "/room/b"},
			{"deflate_peer.py", "/agent/c"}, // it offers a subprotocol, so the node waits for the server
		} {
			url := "ws://" + node.Client + client.path + "?token=" + app.IssueToken(t, node, "ann")
			if out, err := exec.CommandContext(harness.Context(t), peers[client.script], client.script, "client", url).CombinedOutput(); err != nil {
				t.Errorf("client %v, server %s: %v\n%s", client, server, err, out)
			}
		}
	}
}
