//go:build e2e

package node

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// startPoster starts a backend whose rooms post or release themselves on request. It sends its name to handled for each post.
func (f *homesFixture) startPoster(t *testing.T, n *harness.Node, name string, bucket *membucket.Bucket, handled chan<- string, kinds ...string) {
	cfg := sdk.BackendConfig{BackendName: name, Addrs: []string{n.Tunnel}, Plain: true, Secret: sdk.Secret(f.app.Secret), Store: bucket}
	handlers := sdk.Handlers{
		Save: func(*sdk.Room) ([]byte, error) { return []byte("state"), nil },
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			query := req.URL.Query()
			var err error
			if query.Has("to") {
				err = r.PostWith(query.Get("to"), nil, sdk.PostOptions{Region: query.Get("region")})
			} else {
				err = r.Release()
			}
			if err != nil {
				_, _ = io.WriteString(w, err.Error()) // the test checks the body
			}
		},
		Post: func(*sdk.Room, sdk.Post) error {
			handled <- name
			return nil
		},
	}
	byKind := map[string]sdk.Handlers{}
	for _, kind := range kinds {
		byKind[kind] = handlers
	}
	backend, err := sdk.NewBackend(cfg, sdk.Handlers{Kinds: byKind})
	harness.Check(t, err)
	harness.Go(t, func(ctx context.Context) { _ = backend.Run(ctx) }) // a failure shows as a missing backend
	f.nodes.WaitAll(name, func(n *harness.Node) bool {
		_, listed := n.Backends(f.app)[name]
		return listed
	})
}

func TestPostOpensOnlyANewRoomInItsRegion(t *testing.T) {
	t.Parallel()
	f := startHomes(t)
	bucket, handled := new(membucket.Bucket), make(chan string, 1)
	request := func(room, path string) {
		t.Helper()
		if body, err := io.ReadAll(f.get(t, room, path)); err != nil || len(body) > 0 {
			t.Fatalf("%s of %s: got %q and %v", path, room, body, err)
		}
	}
	expect := func(target, region, want string) {
		t.Helper()
		request("lobby", "/?"+url.Values{"to": {target}, "region": {region}}.Encode())
		harness.WaitFor(t, "the post to "+target, func() bool { return len(handled) > 0 })
		if got := <-handled; got != want {
			t.Errorf("a post to %s in the region %q ran on %s, want %s", target, region, got, want)
		}
	}

	f.startPoster(t, f.eu, "eu-1", bucket, handled, "lobby", "match", "duel")
	expect("match:early", "us", "eu-1") // the region has no backend yet
	f.startPoster(t, f.us, "us-1", bucket, handled, "lobby", "match")
	expect("match:plain", "", "eu-1")
	expect("match", "US", "us-1")
	expect("match", "eu", "us-1")
	for _, target := range []string{"match:1", "match:2", "match:3", "match:4"} { // either backend would be a random choice
		expect(target, "nowhere", "eu-1")
	}
	expect("duel:1", "us", "eu-1") // as during a rollout, the region's backend lacks the kind

	f.awaitBackend(t, "match", "us-1")
	request("match", "/")
	f.awaitBackend(t, "match", "")
	expect("match", "eu", "us-1") // a resting room keeps its home
}
