package room

import (
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the rules for sessions with a wire.RequestHead: HTTP requests, and WebSockets until their response head.
//
// Neither is ever resumed. One that no backend has seen waits for the room's next route. Any other ends with its channel, and the
// client port decides whether to repeat it. HTTP requests are no players: they are in Room.requests, and never in Room.sessions.

// lingerTime is how long a room keeps its route and host after a request has begun, so that the next request finds them.
const lingerTime = time.Second

// NoRequestsReason accompanies wire.CodeNoRequests if the backend's SDK or agent is too old.
const NoRequestsReason = "The room's backend is too old for HTTP requests and for WebSockets at /room/; upgrade its SDK or agent"

var (
	refusalOldCluster = &client.Refusal{
		Code: wire.CodeNoRequests, Reason: "Requests to rooms need feature level 3; " + placement.LevelAdvice,
	}
	refusalLegacyBackend = &client.Refusal{
		Code: wire.CodeNoRequests, Reason: "The room's backend has a Hathora SDK, which takes no requests; upgrade it to a Trunkline SDK",
	}
)

// exchange is the state of a session that has a RequestHead.
type exchange struct {
	abandoned <-chan struct{} // closed when the client port has given up a request; nil for an upgrade
	opened    bool            // the session has been open on a tunnel
	answered  atomic.Bool     // the response head of an upgrade has arrived
	unmarked  atomic.Bool     // that head lacks wire.ResponseMarked, so no later message is a control message
}

// request is the client.Session of an HTTP request.
type request struct{ *Session }

func (g *Registry) joinRequest(ctx context.Context, s *Session, q *client.JoinRequest) (client.Session, *client.Refusal) {
	s.exchange.abandoned = ctx.Done()
	if refusal := g.admit(ctx, s, q); refusal != nil {
		return nil, refusal
	}
	return request{s}, nil
}

// Received passes the acknowledgement on, which opens the response's window.
func (q request) Received(seq uint64) {
	q.room.Update(func() {
		if q.closeReason == nil && seq <= q.toClient.Delivered() {
			q.channel.Ack(seq)
		}
	})
}

// Leave cancels the request, unless it has ended.
func (q request) Leave(bool) {
	q.Flush()
	q.room.Lock()
	if q.closeReason != nil {
		q.room.Unlock()
		return
	}
	q.room.updateAndUnlock(func() { q.remove(Refusal(wire.CodeGoingAway)) })
}

func (r *Room) admitRequest(s *Session) {
	r.Linger()
	if s.Info.Kind != tunnel.Wake {
		r.env.Stats.Requests.Add(1)
		r.env.Stats.OpenRequests.Add(1)
	}
	s.index, r.requests = len(r.requests), append(r.requests, s)
	s.out.Registered()
	s.open(nil)
}

func (r *Room) removeRequest(s *Session) {
	if s.Info.Kind != tunnel.Wake {
		r.env.Stats.OpenRequests.Add(-1)
	}
	r.requests = without(r.requests, s)
}

// Linger keeps the room, its route and its host for lingerTime, or until the next Sweep after that.
func (r *Room) Linger() {
	if !r.lingers {
		r.lingers = true
		r.registry.lingering.Store(r, time.Now())
	}
}

// Lingers reports whether a request has used the room recently.
func (r *Room) Lingers() bool { return r.lingers }

// routeLingers reports whether a route without clients stays open. A peer does not report that such a route is stale.
func (r *Room) routeLingers(row Row) bool {
	return r.lingers && row.Assigns(r.row.Backend, r.row.Epoch) && row.Node == r.row.Node
}

func (g *Registry) endLingering() {
	for key, since := range g.lingering.Range {
		if r := key.(*Room); time.Since(since.(time.Time)) >= lingerTime {
			g.lingering.Delete(r)
			r.Update(func() { r.lingers = false })
		}
	}
}

func (r *Room) closeBannedRequests() {
	for _, s := range slices.Backward(r.requests) { // a close moves only the last request
		if why := r.registry.CheckBan(r.App, s.Info.User); why != nil {
			s.close(why)
		}
	}
}

// sessionsAndRequests returns a snapshot of all that have a channel.
func (r *Room) sessionsAndRequests() []*Session { return slices.Concat(r.sessions, r.requests) }

// chargeHead counts a large head against the memory budget, or with sign -1 releases it. A WebSocket keeps its head for the next backend.
func (s *Session) chargeHead(sign int) {
	if size := len(s.Info.Join); s.Info.Kind != tunnel.Player && size > unchargedSize {
		s.out.Charge(sign * size)
	}
}

// checkBackend returns a refusal if the backend in row cannot serve the session. Only the owner node knows a native backend's features.
func (s *Session) checkBackend(row Row) *client.Refusal {
	if s.Info.Kind != tunnel.Player && !row.Native {
		return refusalLegacyBackend
	}
	return s.checkVersion(row)
}

// isExchanging reports whether the session is a request, or an upgrade that awaits its response head. It is lock-free.
func (s *Session) isExchanging() bool {
	return s.Info.Kind != tunnel.Player && !s.exchange.answered.Load()
}

// isSpent reports whether a session that is exchanging has given its channel all that a backend needs to act on it.
func (s *Session) isSpent() bool {
	if s.Info.Kind.IsRequest() {
		return s.toBackend.Next() > 1 // the handler starts with the body
	}
	return s.exchange.opened
}

// mayBeHandled reports whether a backend can have acted on a request. Only a safe request is sent before it is known to be open.
func (s *Session) mayBeHandled() bool { return s.isSpent() && s.exchange.opened }

// Interrupted is called when the session's channel has lost its tunnel or route.
func (s *Session) Interrupted() {
	if s.isExchanging() && s.isSpent() {
		s.closeUndelivered()
	}
}

// reopenExchange opens the session as a new one on the room's new route. The old channel's last frames cannot concern that session.
func (s *Session) reopenExchange() {
	if s.Interrupted(); s.closeReason != nil {
		return
	}
	s.channel.Close(wire.CodeGoingAway)
	s.Info.Conn.Seq = s.room.registry.lastConn.Add(1)
	_, _ = rand.Read(s.Info.Client[:]) // never fails
	s.open(nil)
}

// passesToClient reports whether a message may reach a client that is exchanging. The first reliable one is the head.
func (s *Session) passesToClient(message []byte, unreliable bool) bool {
	if !unreliable && !s.Info.Kind.IsRequest() {
		var head wire.ResponseHead
		_, _ = head.Cut(message) // the client port rejects a malformed head
		s.exchange.unmarked.Store(head.Flags&wire.ResponseMarked == 0)
		s.exchange.answered.Store(true)
	}
	return !unreliable
}

// exchangeEnding returns how the client port learns that a session with a RequestHead has ended.
func (s *Session) exchangeEnding(why *client.Refusal) *client.Refusal {
	switch code := why.Code; {
	case !s.isExchanging() && (code == wire.CodeUnhandled || code == wire.CodeNoRequests): // the WebSocket is open
		return &client.Refusal{Code: wire.CodeRestart, Reason: why.Reason}
	case !s.Info.Kind.IsRequest():
	case code == wire.CodeUndelivered && !s.mayBeHandled():
		return Refusal(wire.CodeUnhandled)
	case !why.ByBackend && s.mayBeHandled() && (code == wire.CodeNoBackend || code == wire.CodeTryLater || code == wire.CodeRestart):
		return Refusal(wire.CodeUndelivered) // those codes would invite the client to repeat the request
	}
	return why
}
