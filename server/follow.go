package server

import (
	"context"
	"math/rand/v2"
	"slices"

	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/placement"
)

// followPlayers moves a room from a backend of this node to the region of its users.
func (n *node) followPlayers(ctx context.Context, q edge.FollowRequest) error {
	table := n.cluster.Table()
	row, _ := table.Lookup(q.App, q.ID)
	candidates := table.Candidates(q.App, nil)
	for i, c := range candidates {
		candidates[i].ReportedLoad, _, _ = n.cluster.Load(c.ID)
	}
	// The target must be a native backend in that region, with the same version and spare capacity.
	candidates = slices.DeleteFunc(candidates, func(c placement.Candidate) bool {
		backend, _ := table.Backend(c.ID)
		return c.Region != q.Region || c.Version != row.Version || !backend.Native || !c.HasCapacity()
	})
	to, err := placement.Choose(placement.Inputs{Candidates: candidates, Random: rand.Uint64()})
	if err != nil {
		return edge.ErrNoTarget
	}
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	if err := n.cluster.Barrier(ctx); err != nil { // without a leader, the move would pause the room and then fail
		return err
	}
	return n.router.MoveRoom(ctx, edge.MoveRequest{Key: q.Key, Epoch: q.Epoch, To: to, Cause: "follow"}, n.handOver)
}
