package admin

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"
)

// Rule membership.11: Operators can query any node through any other node.
func TestAdminReadsAreForwarded(t *testing.T) {
	local, peer := newFakeNode(), newFakeNode()
	local.status.NodeID, peer.status.NodeID = "n1", "n2"
	peer.checks = []Check{{Name: "serving", Detail: "stopping"}}
	local.peer = newServer(t, peer, func(c *Config) { c.NodeID = "n2" })
	c, ctx := startServer(t, local, func(c *Config) { c.Token = goodToken }), t.Context()
	for _, node := range []string{"n1", "n2"} {
		if status, err := c.ForNode(node).Status(ctx); err != nil || status.NodeID != node {
			t.Errorf("status of %s: %+v, %v", node, status, err)
		}
	}
	if r, err := c.ForNode("n2").Readiness(ctx); err != nil || r.Ready || r.Checks[0].Detail != "stopping" {
		t.Errorf("readiness of n2: %+v, %v", r, err)
	}
	if page, err := c.ForNode("n2").Rooms(ctx, "a", "", 2); err != nil || page.Next != "app=a&limit=2" {
		t.Errorf("n2 received the query %q, %v", page.Next, err)
	}
	var failed *Failure
	if _, err := c.ForNode("n3").Status(ctx); !errors.As(err, &failed) || failed.Status != http.StatusBadGateway {
		t.Errorf("unreachable node: %v", err)
	}
}

// Only some read endpoints can be forwarded. A request is forwarded at most once, and its response must fit in one RPC.
func TestRequestsBetweenNodesAreBounded(t *testing.T) {
	f := newFakeNode()
	s := newServer(t, f, func(c *Config) { c.NodeID, c.Pprof = "n2", true })
	for path, want := range map[string]int{
		"/v1/status": 200, "/readyz?verbose=": 200, "/v1/status?node=n2": 200,
		"/v1/status?node=n3": 400, "v1/status": 400, "/%": 400,
		"/v1/apps": 404, "/v1/snapshot": 404, "/metrics": 404, "/debug/pprof/": 404,
	} {
		if status, _ := s.ServeForwarded(t.Context(), path); status != want {
			t.Errorf("%s: %d, want %d", path, status, want)
		}
	}
	if f.created+len(f.forwarded) > 0 {
		t.Errorf("created %d apps and forwarded %v", f.created, f.forwarded)
	}
	f.status.Region = strings.Repeat("x", maxForwardedBytes)
	if status, body := s.ServeForwarded(t.Context(), "/v1/status"); status != http.StatusRequestEntityTooLarge || len(body) > 4096 || !strings.Contains(string(body), "limit") {
		t.Errorf("oversized response: %d, %d bytes", status, len(body))
	}
}

func TestPanicInForwardedRequestIsRecovered(t *testing.T) {
	if status, _ := newServer(t, newFakeNode(), nil).ServeForwarded(t.Context(), "/v1/panic"); status != http.StatusInternalServerError {
		t.Errorf("status %d, want 500", status)
	}
}

func TestSnapshotIsCompleteOrFails(t *testing.T) {
	download := func(size int, failure error) (int, error) {
		f := newFakeNode()
		f.snapshot, f.failure = strings.Repeat("s", size), failure
		var got bytes.Buffer
		err := startServer(t, f, nil).DownloadSnapshot(t.Context(), &got)
		return got.Len(), err
	}
	if n, err := download(100_000, nil); err != nil || n != 100_000 {
		t.Errorf("got %d bytes, %v", n, err)
	}
	if _, err := download(100_000, errors.New("disk failure")); err == nil {
		t.Error("a truncated snapshot was accepted")
	}
	var failed *Failure
	if _, err := download(0, Unavailable.Errorf("no table")); !errors.As(err, &failed) || failed.Status != http.StatusServiceUnavailable {
		t.Errorf("got %v, want status 503", err)
	}
}

// Proves rule 21.7.
func TestStatusNamesTheRelayOfAPair(t *testing.T) {
	st := ClusterStatus{Nodes: []NodeStatus{
		{NodeID: "n1", Links: []Link{{Peer: "n2", Connected: true, Via: "n3"}, {Peer: "n4", Connected: true, Via: "n3"}}},
		{NodeID: "n2", Links: []Link{{Peer: "n1"}}},
		{NodeID: "n4", Error: "no answer within 2s"},
	}}
	st.Summarize()
	if len(st.Unreachable) != 2 || st.Unreachable[0] != (NodePair{From: "n2", To: "n1"}) || st.Unreachable[1] != (NodePair{From: "n1", To: "n4", Via: "n3"}) {
		t.Errorf("pairs %+v, want n2 and n1 without a relay, and n1 and n4 through n3", st.Unreachable)
	}
}

// Proves rule 21.7.
func TestStatusNamesPairsThatCannotReachEachOther(t *testing.T) {
	since := time.Unix(1_800_000_000, 0).UTC()
	st := ClusterStatus{Nodes: []NodeStatus{
		{NodeID: "n1", CommitIndex: 10, AppliedIndex: 10, Links: []Link{{Peer: "n2", Since: since}, {Peer: "n3", Connected: true}, {Peer: "n4"}}},
		{NodeID: "n2", CommitIndex: 9, AppliedIndex: 4, Links: []Link{{Peer: "n1", Since: since}}},
		{NodeID: "n3", CommitIndex: 8, AppliedIndex: 12},
		{NodeID: "n4", Error: "no answer within 2s", Links: []Link{{Peer: "n1"}}},
	}}
	st.Summarize()
	if want := []NodePair{{From: "n1", To: "n2", Since: since}}; len(st.Unreachable) != 1 || st.Unreachable[0] != want[0] {
		t.Errorf("pairs %+v, want %+v", st.Unreachable, want)
	}
	if st.Nodes[0].Lag != 0 || st.Nodes[1].Lag != 6 || st.Nodes[2].Lag != 0 {
		t.Errorf("lags %+v", st.Nodes)
	}
}
