//go:build e2e

package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestGoRoomFetchesAnotherRoom(t *testing.T) {
	t.Parallel()
	n, app := harness.NewServe(t).Start(), harness.NewApp("fetch")
	fetch := func(room, target string, header http.Header) string {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, target, nil)
		req.Header = header
		resp, err := sdk.FetchRoom(sdk.FetchConfig{URL: "http://" + n.Client, Secret: sdk.Secret(app.Secret)}, room, req)
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		return fmt.Sprintf("%d %s%s %v", resp.StatusCode, resp.Header.Get("Idempotent-Replayed"), body, err)
	}
	large := strings.Repeat("x", 3<<20)
	cfg := sdk.BackendConfig{Addrs: []string{n.Tunnel}, Plain: true, Secret: sdk.Secret(app.Secret), Store: store.Dir(t.TempDir())}
	backend, err := sdk.NewBackend(cfg, sdk.Handlers{
		Save: func(*sdk.Room) ([]byte, error) { return nil, nil },
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, caller sdk.Caller) {
			switch req.URL.Path {
			case "/ask":
				fmt.Fprint(w, fetch("Café/7", "?a=b", http.Header{"Authorization": {"Basic x"}}))
			case "/large":
				fmt.Fprint(w, large)
			default:
				fmt.Fprint(w, r.Name(), " ", req.RequestURI, " ", caller.Server, " ", req.Header.Get("Authorization"))
			}
		},
	})
	harness.Check(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- backend.Run(ctx) }()
	defer func() { stop(); <-ended }()
	harness.WaitFor(t, "the backend to attach", func() bool { return len(n.Backends(app)) > 0 })

	for _, replayed := range []string{"", "true"} {
		want := "200 " + replayed + "200 Café/7 /?a=b true Basic x <nil> <nil>"
		if got := fetch("lobby", "/ask", http.Header{"Idempotency-Key": {"k"}}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := fetch("lobby", "/large", nil); got != "200 "+large+" <nil>" {
		t.Errorf("the large response has %d bytes: %.100q", len(got), got)
	}
}
