//go:build e2e

package browser

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// fixture is a cluster and a browser page. The page's global variable `options` holds the node URLs and the app ID.
type fixture struct {
	*harness.Page
	t       *testing.T
	nodes   harness.Cluster
	handled eventlog.Log[string] // messages that the echo backend has handled
}

func newFixture(t *testing.T, nodes int, flags ...string) *fixture {
	t.Helper()
	w := &fixture{t: t, Page: harness.OpenPage(t), nodes: harness.NewCluster(t, nodes, harness.NewLocalDev, flags...).Start()}
	options, _ := json.Marshal(map[string]any{"nodes": w.nodes.URLs(), "app": harness.DevApp.ID})
	w.Run("globalThis.options = "+string(options), nil)
	return w
}

// startBackend starts a backend that connects to the last node.
func (w *fixture) startBackend(h sdk.Handlers) (stop func()) {
	w.t.Helper()
	return harness.DevApp.StartBackend(w.t, h, w.nodes[len(w.nodes)-1].Tunnel).Stop
}

// startEchoBackend runs a backend that records and broadcasts every message. It responds to a request with that request, as HTML.
func (w *fixture) startEchoBackend() (stop func()) {
	return w.startBackend(sdk.Handlers{
		Message: func(r *sdk.Room, _ *sdk.Session, data []byte) {
			w.handled.Add(string(data))
			_ = r.Broadcast(data)
		},
		Request: func(_ *sdk.Room, out http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			out.Header().Set("Content-Type", "text/html")
			_, _ = fmt.Fprintf(out, "%s %s ", req.Method, req.URL.Path)
			_, _ = io.Copy(out, req.Body)
		},
	})
}

// countWebTransports is a script that counts the page's attempted and opened WebTransport sessions.
const countWebTransports = `
	let attempts = 0, opened = 0;
	globalThis.WebTransport = class extends WebTransport {
		constructor(...values) {
			super(...values);
			attempts++;
			this.ready.then(() => opened++, () => {});
		}
	};`
