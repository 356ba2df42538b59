package owner

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/tunnel"
)

// This file keeps a move that is in no hurry from cutting requests and streams.

// ErrRequestsOpen means that a room stays, because its move would cut a request or a stream.
var ErrRequestsOpen = errors.New("a slow request or a stream is open")

// AwaitQuickRequests waits until the requests that a room has open now have ended, and delays no other request meanwhile. It returns
// ErrRequestsOpen if one of them is slow or a stream.
func (o *Owner) AwaitQuickRequests(ctx context.Context, key room.Key) error {
	t := o.Tunnel(o.rooms.Row(key).Backend)
	if t == nil {
		return errDetached
	}
	h := t.backend.hostedRoom(key.ID)
	early := h.requestsThatMovesCut()
	isEarly := func(s *HostedSession) bool { return slices.Contains(early, s) }
	for end := time.Now().Add(quickRequests); slices.ContainsFunc(h.requestsThatMovesCut(), isEarly); {
		if slices.ContainsFunc(early, (*HostedSession).isEndless) || time.Now().After(end) || !chans.Sleep(ctx, finishPoll) {
			return ErrRequestsOpen
		}
	}
	return nil
}

// requestsThatMovesCut returns the open requests that the next backend could not repeat. It locks the room. h may be nil.
func (h *HostedRoom) requestsThatMovesCut() (open []*HostedSession) {
	if h == nil {
		return nil
	}
	h.room.Lock()
	defer h.room.Unlock()
	for _, s := range h.sessions {
		isRequest := s.info.Kind.IsRequest() && s.info.Kind != tunnel.Wake
		isRepeatable := s.info.Kind == tunnel.SafeRequest && !s.response.begun.Load()
		if s.state == sessionOpen && isRequest && !isRepeatable {
			open = append(open, s)
		}
	}
	return open
}

func (s *HostedSession) isEndless() bool { return s.response.endless.Load() }
