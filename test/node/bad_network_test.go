//go:build e2e

package node

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Proves rule developers.3.
func TestLagDelaysRequestsOnOldAndNewConnections(t *testing.T) {
	t.Parallel()
	const lag = 100 * time.Millisecond
	n, app := harness.NewDev(t).Start(), harness.NewApp("lag")
	app.StartBackend(t, sdk.Handlers{Request: func(_ *sdk.Room, w http.ResponseWriter, r *http.Request, _ sdk.Caller) {
		_, _ = io.Copy(w, r.Body)
	}}, n.Tunnel)
	token := app.IssueToken(t, n, "ann")
	for _, tc := range []struct{ scheme, protocol string }{{"http", "HTTP/1.1"}, {"https", "HTTP/1.1"}, {"https", "HTTP/2.0"}} {
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: n.RootCAs()}, ForceAttemptHTTP2: tc.protocol == "HTTP/2.0"}
		post := func(size int, atLeast time.Duration) {
			t.Helper()
			body, start := make([]byte, size), time.Now()
			rand.Read(body)
			req, err := http.NewRequestWithContext(harness.Context(t), http.MethodPost, tc.scheme+"://"+n.Client+"/room/hall/", bytes.NewReader(body))
			harness.Check(t, err)
			req.Header.Set("Authorization", "Bearer "+token)
			res, err := transport.RoundTrip(req)
			harness.Check(t, err)
			defer res.Body.Close()
			got, err := io.ReadAll(res.Body)
			if took := time.Since(start); err != nil || res.Proto != tc.protocol || !bytes.Equal(got, body) || took < atLeast {
				t.Errorf("%v: %s %s with %d of %d bytes after %v (%v)", tc, res.Proto, res.Status, len(got), size, took, err)
			}
		}
		harness.Check(t, n.AdminAPI().SetDevNetwork(t.Context(), admin.DevNetwork{}))
		post(10, 0)
		harness.Check(t, n.AdminAPI().SetDevNetwork(t.Context(), admin.DevNetwork{LagMillis: float64(lag.Milliseconds())}))
		post(10, lag)
		transport.CloseIdleConnections()
		post(10, lag)
		post(500_000, lag)
		transport.CloseIdleConnections()
	}
}

func TestABackendSeesTheLagFromTheJoinOn(t *testing.T) {
	t.Parallel()
	const lag = 100 * time.Millisecond
	n, app := harness.NewDev(t, "--lag", lag.String()).Start(), harness.NewApp("lag")
	var joins eventlog.Log[sdk.Info]
	app.StartBackend(t, sdk.Handlers{Join: func(_ *sdk.Room, s *sdk.Session) error {
		joins.Add(s.Info())
		return nil
	}}, n.Tunnel)
	for _, addr := range []string{"ws://" + n.Client, "wss://" + n.Client, "quic://" + n.Client, "tcp://" + n.TCP, "tls://" + n.TCP} {
		app.Connect(t, sdk.ClientConfig{Addrs: []string{addr}, RootCAs: n.RootCAs(), Room: "hall", Token: app.IssueToken(t, n, "ann")})
		if rtt := harness.WaitNext(t, "a join", &joins).RTT; rtt < lag {
			t.Errorf("%s joined with a round trip of %v", addr, rtt)
		}
	}
}

// Proves rule developers.3.
func TestLagSparesTheAdminPortAndTheHandshakeOfATunnel(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n, app := harness.NewDev(t).Start(), harness.NewApp("lag")
		harness.Check(t, n.AdminAPI().SetDevNetwork(t.Context(), admin.DevNetwork{LagMillis: 5000}))
		start := time.Now()
		app.StartBackend(t, sdk.Handlers{}, "ws://"+n.Client)
		n.Backends(app)
		if took := time.Since(start); took >= 2500*time.Millisecond {
			t.Errorf("attaching and listing a backend took %v", took)
		}
	})
}
