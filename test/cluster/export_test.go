//go:build e2e

package cluster

import (
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// receiver accepts webhooks and OTLP requests. It rejects the first webhook message.
type receiver struct {
	mu       sync.Mutex
	rejected bool
	events   []string // "NODE KIND USER"
	otlp     string
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var message admin.WebhookMessage
	switch {
	case strings.HasPrefix(req.URL.Path, "/v1/"):
		if unzipped, err := gzip.NewReader(req.Body); err == nil {
			body, _ := io.ReadAll(unzipped)
			r.otlp += string(body)
		}
	case !r.rejected:
		r.rejected = true
		w.WriteHeader(http.StatusServiceUnavailable)
	case json.NewDecoder(req.Body).Decode(&message) == nil:
		for _, e := range message.Data.Events {
			r.events = append(r.events, message.Data.NodeID+" "+e.Kind+" "+e.User)
		}
	}
}

func (r *receiver) received() (events []string, otlp string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events), r.otlp
}

func TestEachNodeExportsItsOwnEventsUntilItStops(t *testing.T) {
	t.Parallel()
	r := new(receiver)
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	nodes := harness.NewCluster(t, 2, harness.NewServe, "--otlp-endpoint", server.URL, "--otlp-events", "--drain", "1s").Start()
	first, second, app := nodes[0], nodes[1], harness.NewApp("game")
	operator := first.AdminAPI()
	_, err := operator.CreateApp(t.Context(), admin.CreateAppRequest{Secret: app.Secret})
	harness.Check(t, err)
	kinds := []string{admin.EventJoined, admin.EventLeft, admin.EventDisconnected, admin.EventBackendAttached}
	_, err = operator.SetWebhook(t.Context(), app.ID, admin.WebhookRequest{URL: server.URL + "/canary-token", Kinds: kinds})
	harness.Check(t, err)

	app.StartBackend(t, sdk.Handlers{}, first.Tunnel)
	app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + second.Client}, Room: "lobby", Token: app.IssueToken(t, first, "ann")})
	harness.WaitFor(t, "a failure, and a delivery from each node", func() bool {
		hook, err := operator.Webhook(t.Context(), app.ID)
		return err == nil && len(hook.Nodes) == 2 && min(hook.Nodes[0].Delivered, hook.Nodes[1].Delivered) > 0 && hook.Nodes[0].Failures+hook.Nodes[1].Failures > 0
	})
	if got := first.Metric("trunkline_webhook_events_total") + second.Metric("trunkline_webhook_events_total"); got < 2 {
		t.Errorf("the metrics count %v events, want at least 2", got)
	}
	second.Stop()

	events, otlp := r.received()
	for _, want := range []string{" backend-attached ", "n2 joined ann", "n2 disconnected ann"} {
		if !slices.ContainsFunc(events, func(e string) bool { return strings.HasSuffix(e, want) }) {
			t.Errorf("the webhook got %q, without %q", events, want)
		}
	}
	for _, want := range []string{`"trunkline.joined"`, `"trunkline_usage_joins_total"`, `"trunkline_usage_join_time_seconds"`} {
		if !strings.Contains(otlp, want) {
			t.Errorf("the OTLP requests lack %s", want)
		}
	}
}
