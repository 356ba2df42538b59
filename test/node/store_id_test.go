//go:build e2e

package node

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule 27.5: A stored room moves only to a backend with the same store, unless the operator names another and passes `--discard-state`.
func TestRoomMovesOnlyToABackendWithTheSameStore(t *testing.T) {
	t.Parallel()
	f := &movesFixture{nodes: harness.NewCluster(t, 2, harness.NewDev).Start(), app: harness.NewApp("stores")}
	started, shared := 0, store.Dir(t.TempDir())
	start := func(name string, n *harness.Node, bucket store.Bucket) {
		cfg := sdk.BackendConfig{Addrs: []string{n.Tunnel}, Plain: true, Secret: sdk.Secret(f.app.Secret), BackendName: name, Store: bucket}
		cfg.NoStore = bucket == nil
		backend, err := sdk.NewBackend(cfg, f.handlers())
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- backend.Run(t.Context()) }()
		t.Cleanup(func() { <-ended })
		started++
		f.nodes.WaitAll("backend "+name, func(n *harness.Node) bool { return len(n.Backends(f.app)) == started })
	}
	start("first", f.nodes[0], shared)
	room := createRooms(t, f.nodes[0], f.app, 1)[0]
	start("other", f.nodes[1], store.Dir(t.TempDir()))
	start("none", f.nodes[0], nil)
	f.nodes[:1].WaitAll("the warning", func(n *harness.Node) bool { return strings.Contains(n.Log(), "do not share a store") })
	for _, command := range [][]string{{"rooms", "move", room, "--to", "other"}, {"rooms", "move", room, "--to", "none"}} {
		f.expect(t, `(?s)exit status 1.*same store.*--discard-state`, command...)
	}
	f.expect(t, `(?s)exit status 1.*same store.*adopt-store`, "drain", "first")
	start("same", f.nodes[1], shared)
	f.expect(t, ``, "drain", "first", "--cancel")
	f.expect(t, "moved room "+room, "rooms", "move", room, "--to", "same")
	for range 6 { // the backends with other stores are the emptiest, but the node must skip them
		f.expect(t, `moved room .* to .*(first|same)`, "rooms", "move", room)
	}
	f.expect(t, "moved room "+room, "rooms", "move", room, "--to", "other", "--discard-state")
}
