package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file is the owner node's part in a request. It opens each attempt on one tunnel at most, and reports with a close code how
// far the attempt has come. The client's node decides what follows.

// goAwayHold is how long requests wait for a backend's next tunnel after a GoAway. The backend may find no other node.
const goAwayHold = 2 * time.Second

// requestClient is the Client of a request on this node. It ignores the frames that concern only sessions.
type requestClient struct{ room.Endpoint }

func (c requestClient) Pause()                 { c.Interrupted() }
func (c requestClient) Resume()                { c.ChannelReady() }
func (requestClient) Lost(*room.Batch, uint64) {}
func (requestClient) Accepted(*room.Batch)     {}
func (requestClient) Mute()                    {}
func (requestClient) ResendToBackend(uint64)   {}
func (requestClient) Gap()                     {}
func (requestClient) Sequence(_, _ uint64)     {}

// mayOpenExchange reports whether a session with a RequestHead can be opened on its hosted room's tunnel. If not, the session waits or
// has been closed.
func (s *HostedSession) mayOpenExchange() bool {
	h := s.hosted
	if s.info.Kind == tunnel.Wake && !tunnel.SupportsAlarms(h.tunnel.Conn) {
		s.Kick(wire.CodeNoRequests, room.NoAlarmsReason)
		return false
	}
	if !tunnel.SupportsRequests(h.tunnel.Conn) {
		s.Kick(wire.CodeNoRequests, room.NoRequestsReason)
		return false
	}
	if s.info.Kind == tunnel.StreamedRequest && h.tunnel.Conn.Features()&wire.FeatureProxy == 0 {
		s.Kick(wire.CodeNoProxy, "")
		return false
	}
	return !s.info.Kind.IsRequest() || !h.backend.shuttingDown.Load() && h.tunnel.requestPauses.Load() == 0 && h.requestPauses.Load() == 0
}

// AwaitBody reports whether s is a request that has yet to be opened. If so, Open sends its empty body. The body thus stays out of
// the room's backlog, where it would delay a move.
func (s *HostedSession) AwaitBody() bool {
	s.bodyPending = s.info.Kind.IsRequest() && s.state == sessionWaiting
	return s.bodyPending
}

// endRequest closes an open request whose tunnel has ended or has lost the room.
func (s *HostedSession) endRequest() {
	code := wire.CodeUndelivered
	if s.toBackend.Next() == 1 { // the body has not passed
		code = wire.CodeUnhandled
	}
	s.Kick(code, "")
}

// returnRequests closes the open requests of a room that its backend has released on c. The backend has closed all that
// it has begun.
func (h *HostedRoom) returnRequests(c *backendConn) {
	for _, s := range h.sessions {
		if h.tunnel != nil && &h.tunnel.backendConn == c && s.info.Kind.IsRequest() && s.state == sessionOpen {
			s.Kick(wire.CodeUnhandled, "")
		}
	}
}

// GoAway asks the backend to reconnect to another node. New requests wait meanwhile, so that few end with the tunnel.
func (t *Tunnel) GoAway(send func(tunnel.Tunnel)) {
	if !t.askedToLeave.Swap(true) { // a backend that stays is asked again, and must serve requests meanwhile
		t.requestPauses.Add(1)
		t.env.Go(t.resumeAfterGoAway)
	}
	send(t.Conn)
}

func (t *Tunnel) resumeAfterGoAway(ctx context.Context) {
	chans.Sleep(ctx, goAwayHold)
	t.finisher().resume()
}
