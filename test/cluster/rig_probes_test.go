//go:build e2e

package cluster

import (
	"context"
	"encoding/json"
	"math"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// watchLeases records under which lease a node is ready, and which leases it has seen end.
func (r *rig) watchLeases(n *harness.Node) {
	api, open := n.AdminAPI(), map[uint64]string{}
	harness.RunEvery(r.t, 500*time.Millisecond, func(int) {
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		status, err := api.Status(ctx)
		if err != nil || !status.Ready {
			clear(open) // a starting node may list an old table
			return
		}
		r.record(event{Op: "ready", Node: n.Name, Epoch: status.LeaseID, Began: began.UnixNano()})
		members, err := api.Members(ctx)
		if err != nil {
			return
		}
		before := open
		open = map[uint64]string{}
		for _, m := range members {
			if m.LeaseID != 0 && (m.Status == "live" || m.Status == "suspect") {
				open[m.LeaseID] = m.NodeID
			}
		}
		for lease, node := range before {
			if open[lease] == "" {
				r.record(event{Op: "expired", Node: node, Epoch: lease})
			}
		}
	})
}

// storedContent reads a room from the store, and fences its backend.
func storedContent(t *testing.T, dir, room string) (content roomContent) {
	t.Helper()
	id, err := wire.ParseRoomID(room)
	harness.Check(t, err)
	_, state, err := store.Open(t.Context(), store.Dir(dir), id, math.MaxUint64)
	harness.Check(t, err)
	harness.Check(t, json.Unmarshal(state.Content, &content))
	return content
}
