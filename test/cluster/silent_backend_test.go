//go:build e2e

package cluster

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/tunnel"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// To its node, a backend that is cut off looks like one that hangs. The cuts begin at different phases of the node's checks.
//
// Proves rules 20.1 and 20.6.
func TestFakeTimeSilentBackendHasOneGracePeriodToReconnect(t *testing.T) {
	for phase := time.Duration(0); phase < 500*time.Millisecond; phase += 100 * time.Millisecond {
		t.Run(phase.String(), func(t *testing.T) {
			inFakeTime(t, oneRegion, []string{"backend"}, func(t *testing.T, w *scenario) {
				w.nodes.Start().WaitHealthy()
				app, host, edge := harness.NewApp("silent"), w.net.Host("backend"), w.nodes[0]
				harness.Backend{App: app, Name: "first", Addrs: w.nodes.TunnelAddrs()}.StartOn(t, host)
				w.nodes.WaitAll("the backend", func(n *harness.Node) bool { return len(n.Backends(app)) == 1 })
				ann := app.Connect(t, sdk.ClientConfig{
					Addrs: []string{"ws://" + edge.Client}, Dial: edge.Host.Dial, Room: "room", Token: app.IssueToken(t, edge, "ann"),
				})
				expectReply := func(backend string) (took time.Duration) {
					t.Helper()
					sent := time.Now()
					ann.SendText(t, "ping")
					if got := harness.ParseReply([]byte(harness.WaitNext(t, "a reply", &ann.Messages))).Backend; got != backend {
						t.Fatalf("the reply came from %q, want %q", got, backend)
					}
					return time.Since(sent)
				}
				expectReply("first")
				harness.Backend{App: app, Name: "spare"}.Attach(t, edge)

				time.Sleep(time.Second + phase) // fake time
				w.net.Cut(host, w.nodes.NodeByName(edge.Backends(app)["first"].NodeID).Host)
				expectReply("first") // through another node

				time.Sleep(10*time.Second + phase) // fake time
				for _, n := range w.nodes {
					w.net.Cut(host, n.Host)
				}
				took := expectReply("spare")
				t.Logf("the room has paused for %v", took)
				if limit := tunnel.SilentBackendTimeout + 600*time.Millisecond; took > limit {
					t.Errorf("want at most %v", limit)
				}
			})
		})
	}
}
