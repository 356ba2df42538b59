//go:build e2e

package node

import (
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Rule 5.7: Connecting to random IDs leaves nothing behind. A tentative room is removed immediately if its backend rejects it,
// or after a minute without clients.
//
// A connection to a random room ID is either rate-limited by the node or rejected by the backend. In both cases, no row may
// remain in the table.
func TestConnectionsToRandomIDsLeaveNoRows(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind string) {
		const addresses, attempts = 5, 300
		c, a := harness.NewServe(t).Start(), harness.NewApp(kind) // use serve, because dev does not rate-limit loopback addresses
		harness.Backend{App: a, Kind: kind, Name: "backend-1", RejectAll: true}.Attach(t, c)
		random := rand.New(rand.NewPCG(testenv.Seed(t), 1))
		var rejected, limited atomic.Int64
		var g errgroup.Group
		g.SetLimit(6)
		for i := range addresses {
			source, token := harness.NewIP(), a.IssueToken(t, c, userName(i))
			for range attempts {
				room := strconv.FormatUint(random.Uint64()|1, 36)
				g.Go(func() error {
					ws, _, err := joinFrom(t, source, c, a, token, room)
					if err != nil {
						return err
					}
					defer ws.Close()
					for err == nil {
						_, err = ws.Next(harness.Context(t))
					}
					switch closeCode(err) {
					case wire.CodeRoomNotFound:
						rejected.Add(1)
					case wire.CodeTryLater:
						limited.Add(1)
					default:
						return err
					}
					return nil
				})
			}
		}
		harness.Check(t, g.Wait())
		counted := int64(c.Metric("trunkline_edge_unknown_rooms_limited_total"))
		if rejected.Load() == 0 || limited.Load() == 0 || limited.Load() != counted {
			t.Errorf("%d connections were rejected and %d limited; the node counted %d as limited", rejected.Load(), limited.Load(), counted)
		}
		// Wait less than a minute, because after that the tentative rows would expire by themselves.
		harness.WaitWithin(t, 30*time.Second, "the rows to be removed", func() bool { return len(c.Rooms(a)) == 0 })
	})
}
