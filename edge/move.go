package edge

import (
	"context"

	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/wire"
)

type (
	// MoveRequest names a room, its current epoch and its next backend.
	MoveRequest = owner.MoveRequest
	// Handover carries the last handled message of each client to a room's next backend.
	Handover = owner.Handover
	// FollowRequest names a room, its current epoch and the region of most of its users.
	FollowRequest = owner.FollowRequest
)

var (
	// ErrNoTarget is returned by Deps.Follow if the region has no backend for the room.
	ErrNoTarget = owner.ErrNoTarget
	// ErrOtherStore means that the target of a move has another store or none.
	ErrOtherStore = owner.ErrOtherStore
	// ErrTargetSilent means that the target of a move has not replied to a heartbeat.
	ErrTargetSilent = owner.ErrTargetSilent
)

// MoveRoom moves a room away from a backend of this node. handOver must call AcceptHandover on the target's owner node.
func (r *Router) MoveRoom(ctx context.Context, q MoveRequest, handOver func(context.Context, Handover) error) error {
	return r.owner.Move(ctx, q, handOver)
}

// HostedRooms returns the rooms with sessions on a backend of this node.
func (r *Router) HostedRooms(id wire.BackendID) (ids []wire.RoomID) {
	for _, hosted := range r.owner.Rooms(id) {
		ids = append(ids, hosted.ID)
	}
	return ids
}

// AcceptHandover prepares a room's move to a backend of this node.
func (r *Router) AcceptHandover(q Handover) error { return r.owner.AcceptHandover(q) }

// ProbeTarget returns an error if the target of a move, a backend of this node, does not respond.
func (r *Router) ProbeTarget(ctx context.Context, id wire.BackendID) error {
	return r.owner.ProbeTarget(ctx, id)
}

// AwaitArrival waits until the target of a move, a backend of this node, has loaded the room. Call it after MoveRoom.
func (r *Router) AwaitArrival(ctx context.Context, q MoveRequest) error {
	return r.owner.AwaitArrival(ctx, q)
}
