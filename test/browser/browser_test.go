package browser

import (
	"context"
	"encoding/json"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/process"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/chromium"
	"github.com/trunkline-edge/trunkline/test/suite"
	"github.com/trunkline-edge/trunkline/wire"
)

// patience is how long a test waits for anything before it fails.
const patience = 60 * time.Second

// slack is what a machine busy with other tests may add to a time that is promised.
const slack = 2 * time.Second

const secret = "dev-secret"

var app = wire.AppIDOf(secret).String()

// world has the processes of a test: nodes, and a page in Chromium.
type world struct {
	t     *testing.T
	nodes []*process.Dev
	page  *chromium.Page
}

func TestMain(m *testing.M) {
	os.Exit(suite.Run(m, func(string) bool { return false })) // the processes write no logs
}

// newWorld starts nodes that form a cluster, and a page. flags are added to the command line of each node.
func newWorld(t *testing.T, nodes int, flags ...string) *world {
	t.Helper()
	group := suite.Children(t)
	w := &world{t: t, page: chromium.Open(t, group)}
	var err error
	if w.nodes, err = group.StartNodes(t.Context(), t.TempDir(), nodes, flags...); err != nil {
		t.Fatal(err)
	}
	return w
}

// run runs JavaScript in the page, and decodes what it returns into value unless that is nil.
func (w *world) run(code string, value any) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	if err := w.page.Run(ctx, code, value); err != nil {
		w.t.Fatalf("%s\n%v", code, err)
	}
}

// options returns the JavaScript of options for connect, with all nodes from the first one on.
func (w *world) options() string {
	nodes := make([]string, len(w.nodes))
	for i, n := range w.nodes {
		nodes[i] = "http://" + n.Client
	}
	text, _ := json.Marshal(map[string]any{"nodes": nodes, "app": app})
	return string(text)
}

// backend runs a backend at the last node until stop is called or the test ends.
func (w *world) backend(h sdk.Handlers) (stop func()) {
	w.t.Helper()
	attached := make(chan struct{}, 1)
	b, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{w.nodes[len(w.nodes)-1].Tunnel}, Plain: true, Secret: secret,
		OnAttached: func(string) { attached <- struct{}{} },
	}, h)
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- b.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		<-ended
	})
	w.t.Cleanup(stop)
	select {
	case <-attached:
	case <-time.After(patience):
		w.t.Fatal("the backend does not attach")
	}
	return stop
}
