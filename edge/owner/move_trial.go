package owner

import (
	"context"
	"errors"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the second half of a move with MoveRequest.Trial. The room ran on the backend that it has left, so if the target refuses
// the room for any reason, the target is at fault. The same holds if the target fails while the clients rejoin. The room then returns,
// and its clients must not learn of the failure.

// isOnTrial reports whether a room that its backend has refused can return to its previous backend: the room has come in a trial move, has
// not loaded here, and the previous backend is still live.
func (mv *mover) isOnTrial(h *HostedRoom) bool {
	_, isLive := mv.env.LiveBackend(mv.arrivals.sourceOfTrial(arrivalKey{h.room.Key, h.backend.id}))
	return isLive
}

// joinFailed handles a backend's close of a rejoining session. If the join's handler has failed on a rollout's new backend, it moves the
// room back to the previous one, and returns true so that the session stays open. The room must be locked.
func (mv *mover) joinFailed(s *HostedSession, code wire.Code) (isLeaving bool) {
	h := s.hosted
	if code != wire.CodeInternal || s.accepted || !s.Returns() || s.info.Kind.IsRequest() {
		return false
	}
	if h.move != nil {
		return h.move.endsTrial
	}

	arrival, _ := mv.arrivals.expected.Get(arrivalKey{h.room.Key, h.backend.id})
	if _, isLive := mv.env.LiveBackend(arrival.returnTo); !isLive {
		return false
	}

	h.tunnel.failures.propose(failure{h.room.ID, h.epoch, wire.HandlerJoin}) // the backend's own report may come too late
	mv.returnFromTrial(h)
	return true
}

// returnFromTrial begins a forced move of a room back to its previous backend, after a rollout's new backend has failed to take it over.
// The move runs in the background, once any report of the failure is committed. The room must be locked, and have a tunnel and no move.
func (mv *mover) returnFromTrial(h *HostedRoom) {
	key := arrivalKey{h.room.Key, h.backend.id}
	source := mv.arrivals.expected.Take(key).returnTo // a room returns once

	f := h.beginFailureMove("a backend has failed to take over a room in a rollout")
	f.move.endsTrial = true

	findSource := func(ctx context.Context, f *failureMove) (wire.BackendID, error) {
		f.move.tunnel.failures.await(ctx, key.ID)
		return source, nil
	}
	mv.startAfterUnlock(h, func(ctx context.Context) { mv.moveByForce(ctx, f, findSource) })
}

// sourceOfTrial returns the backend that gets a room back if a rollout's new one refuses it. It is 0 if there is none, or after the load.
func (s *arrivals) sourceOfTrial(key arrivalKey) wire.BackendID {
	a, ok := s.expected.Get(key)
	if !ok || errors.Is(context.Cause(a.outcome), errArrived) {
		return 0
	}
	return a.returnTo
}
