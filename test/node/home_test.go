//go:build e2e

package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// homesFixture has a node in "eu" and one in "us". A room ends at the path /release, and otherwise streams events until
// endStreams is closed.
type homesFixture struct {
	movesFixture
	eu, us     *harness.Node
	endStreams chan struct{}
}

func startHomes(t *testing.T) *homesFixture {
	f := &homesFixture{endStreams: make(chan struct{})}
	f.app = harness.NewApp("homes")
	for _, region := range []string{"eu", "us"} {
		f.nodes.Add(harness.NewDev(t, "--region", region, "--grace", "5s"))
	}
	f.nodes.Start()
	f.eu, f.us = f.nodes[0], f.nodes[1]
	return f
}

func (f *homesFixture) streamEvents(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = io.WriteString(w, "first ") // the client checks what arrives
	_ = http.NewResponseController(w).Flush()
	select {
	case <-f.endStreams:
		_, _ = io.WriteString(w, "last")
	case <-req.Context().Done():
	}
}

func (f *homesFixture) startBackend(t *testing.T, n *harness.Node, cfg sdk.BackendConfig, saves bool) {
	handlers := f.handlers()
	handlers.Request = func(r *sdk.Room, _ http.ResponseWriter, req *http.Request, _ sdk.Caller) {
		if req.URL.Path == "/release" {
			_ = r.Release() // the test waits for the release
			return
		}
		sdk.Detach(req, http.HandlerFunc(f.streamEvents))
	}
	if !saves {
		handlers.Save = nil
	}
	cfg.Addrs, cfg.Plain, cfg.Secret = []string{n.Tunnel}, true, sdk.Secret(f.app.Secret)
	cfg.NoStore = cfg.Store == nil
	backend, err := sdk.NewBackend(cfg, handlers)
	harness.Check(t, err)
	harness.Go(t, func(ctx context.Context) { _ = backend.Run(ctx) }) // a failure shows as a missing backend
	f.nodes.WaitAll(cfg.BackendName, func(n *harness.Node) bool {
		b, listed := n.Backends(f.app)[cfg.BackendName]
		return listed && (cfg.Load == nil || b.Load > 0)
	})
}

// create asks the node in "eu" for a room.
func (f *homesFixture) create(t *testing.T, region string) string {
	api := f.eu.API(f.app)
	api.Region = region
	room, err := api.Create(t.Context(), f.app.IssueToken(t, f.eu, "creator"), nil)
	harness.Check(t, err)
	return room
}

func (f *homesFixture) awaitBackend(t *testing.T, room, name string) {
	t.Helper()
	f.nodes.WaitAll("the room to reach "+name, func(n *harness.Node) bool { return n.Rooms(f.app)[room].BackendName == name })
}

func (f *homesFixture) get(t *testing.T, room, path string) io.Reader {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
	harness.Check(t, err)
	res, err := sdk.FetchRoom(sdk.FetchConfig{URL: "http://" + f.eu.Client, Secret: sdk.Secret(f.app.Secret)}, room, req)
	harness.Check(t, err)
	t.Cleanup(func() { _ = res.Body.Close() })
	return res.Body
}

// Rule 45.3: A room returns to its named home, unless it cannot be saved or an operator has moved it, and `rebalance` brings
// back the others.
func TestRoomsReturnToTheirHome(t *testing.T) {
	t.Parallel()
	f := startHomes(t)
	f.startBackend(t, f.us, sdk.BackendConfig{BackendName: "us-1"}, true)
	played, empty, streamed, moved := f.create(t, "eu"), f.create(t, "eu"), f.create(t, "eu"), f.create(t, "eu")
	unnamed, atHome, misspelled := f.create(t, ""), f.create(t, "us"), f.create(t, "ue")
	f.startBackend(t, f.us, sdk.BackendConfig{BackendName: "us-2"}, true)
	p, sent := join(t, f.eu, f.app, native, "ann", played), 0
	stop := harness.RunEvery(t, 10*time.Millisecond, func(int) {
		sent++
		_ = p.send(fmt.Append(nil, sent)) // checkUndisturbed reports a closed connection
	})
	stream := f.get(t, streamed, "/events")
	f.expect(t, `(?s)home is "eu", which its create.*runs in "us".*has no backend.*by itself.*Players in "eu": 1\.`, "rooms", "why", played)
	f.expect(t, `misspelled`, "rooms", "why", misspelled)

	f.diskFull.Store(true)
	f.expect(t, `could not save`, "rooms", "move", moved)
	f.expect(t, `eu \(named\)`, "where", moved)
	f.diskFull.Store(false)
	f.expect(t, `to us-2`, "rooms", "move", moved)
	f.expect(t, `home is "us", because an operator moved it`, "rooms", "why", moved)

	f.startBackend(t, f.eu, sdk.BackendConfig{BackendName: "eu-full", Load: func() float64 { return 1 }}, true)
	f.expect(t, `"obstacle": "full"`, "rooms", "why", played, "--json")
	f.startBackend(t, f.eu, sdk.BackendConfig{BackendName: "eu-1"}, true)
	f.awaitBackend(t, played, "eu-1")
	f.awaitBackend(t, empty, "eu-1")
	stop()
	f.checkHandledOnce(t, "ann", sent)
	p.checkUndisturbed(t)
	f.expect(t, `(?s)runs there.*adds nothing.*went to its home`, "rooms", "why", played)

	harness.WaitFor(t, "an attempt to move the room with the stream", func() bool {
		out, _ := f.eu.CLI("rooms", "why", streamed, "--admin", f.eu.Admin)
		return strings.Contains(string(out), "a stream is open")
	})
	close(f.endStreams)
	if body, err := io.ReadAll(stream); string(body) != "first last" || err != nil {
		t.Errorf("the stream had %q and ended with %v", body, err)
	}
	f.awaitBackend(t, streamed, "eu-1")
	for _, room := range []string{moved, unnamed, atHome, misspelled} {
		if got := f.eu.Rooms(f.app)[room].Region; got != "us" {
			t.Errorf("room %s has gone to %q by itself", room, got)
		}
	}

	f.expect(t, unnamed+` .* eu-1 +its home is eu \(players\)`, "rebalance", "--dry-run")
	f.expect(t, "left: 0\n<nil>", "rebalance")
	f.awaitBackend(t, unnamed, "eu-1")
	f.expect(t, "left: 0\n<nil>", "drain", "eu-1")
	f.expect(t, ` us .* eu \(named\)`, "where", played)
}

// Proves rule 45.3.
func TestDrainPrefersTheHomeAndUnsavedRoomsStay(t *testing.T) {
	t.Parallel()
	f := startHomes(t)
	f.startBackend(t, f.us, sdk.BackendConfig{BackendName: "us-1"}, false)
	room := f.create(t, "eu")
	f.startBackend(t, f.us, sdk.BackendConfig{BackendName: "us-2"}, false)
	f.startBackend(t, f.eu, sdk.BackendConfig{BackendName: "eu-1"}, false)
	f.expect(t, `(?s)cannot save it.*It stays`, "rooms", "why", room)
	f.expect(t, "moved: 1, left: 0\n<nil>", "drain", "us-1", "--discard-state")
	f.awaitBackend(t, room, "eu-1")

	f.get(t, room, "/release")
	f.nodes.WaitAll("the release", func(n *harness.Node) bool { return len(n.Rooms(f.app)) == 0 })
	f.expect(t, `It will wake in "eu"\.`, "rooms", "why", room)
	f.expect(t, "<nil>", "drain", "eu-1")
	f.expect(t, `It would wake in "us" now`, "rooms", "why", room)
}
