package edge

import (
	"context"

	"github.com/trunkline-edge/trunkline/edge/owner"
)

type (
	// MoveRequest names a room, its current epoch and its next backend.
	MoveRequest = owner.MoveRequest
	// Handover carries the last handled message of each client to a room's next backend.
	Handover = owner.Handover
)

// MoveRoom moves a room away from a backend of this node. handOver must call AcceptHandover on the target's owner node.
func (r *Router) MoveRoom(ctx context.Context, q MoveRequest, handOver func(context.Context, Handover) error) error {
	return r.owner.Move(ctx, q, handOver)
}

// AcceptHandover prepares a room's move to a backend of this node.
func (r *Router) AcceptHandover(q Handover) error { return r.owner.AcceptHandover(q) }
