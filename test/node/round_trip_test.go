//go:build e2e

package node

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Clients that send at 30 Hz delay their acknowledgements, which adds 15 ms or more to the estimate of a transport.
//
// Proves rule latency.1.
func TestRoundTripIsCurrentOnEveryTransport(t *testing.T) {
	t.Parallel()
	const limit = 5 * time.Millisecond
	nodes, app := harness.NewCluster(t, 2, harness.NewDev).Start(), harness.NewApp("round-trips")
	var measured sync.Map // the users whose round trip has reached the backend
	app.StartBackend(t, sdk.Handlers{Message: func(_ *sdk.Room, s *sdk.Session, data []byte) {
		if rtt := s.RTT(); rtt != s.Info().RTT && rtt < limit {
			measured.Store(s.User(), true)
		}
		_ = s.Send(data)
	}}, nodes[0].Tunnel)
	nodes.WaitAll("the backend to be listed", func(n *harness.Node) bool { return len(n.Backends(app)) == 1 })
	n := nodes[1]
	addrs := map[string]string{"ws": n.Client, "wss": n.Client, "quic": n.Client, "tcp": n.TCP, "tls": n.TCP}
	for scheme, addr := range addrs {
		c := app.Connect(t, sdk.ClientConfig{
			Addrs: []string{scheme + "://" + addr}, RootCAs: n.RootCAs(), Room: "arena", Token: app.IssueToken(t, n, scheme),
			OnMessage: func([]byte) {},
		})
		harness.RunEvery(t, time.Second/30, func(int) { _ = c.Send([]byte("move")) })
	}
	harness.Retry(t, harness.Timeout, func() error {
		var list admin.SessionList
		out, err := nodes[0].CLI("sessions", "arena", "--json", "--admin", nodes[0].Admin)
		if err != nil || json.Unmarshal(out, &list) != nil || len(list.Sessions) != len(addrs) {
			return fmt.Errorf("sessions printed %s (%v)", out, err)
		}
		for _, s := range list.Sessions {
			if _, atBackend := measured.Load(s.User); !atBackend || s.RTTMillis == 0 || s.RTTMillis >= float64(limit.Milliseconds()) {
				return fmt.Errorf("%s: sessions shows %v ms; the backend has a low figure: %v", s.User, s.RTTMillis, atBackend)
			}
		}
		return nil
	})
}
