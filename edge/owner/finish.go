package owner

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file lets requests finish before a room moves, a tunnel moves or a backend stops. Sessions are not affected.

const finishPoll = 10 * time.Millisecond

// responseProgress is what the node has seen of a response. Only the tunnel's reader changes it.
type responseProgress struct{ begun, endless atomic.Bool }

func (p *responseProgress) observe(message []byte) {
	if p.begun.Load() || len(message) == 0 {
		return
	}
	flags := wire.ResponseFlags(message[0])
	if flags&(wire.ResponseWhole|wire.ResponseInterim) == 0 {
		var head wire.ResponseHead
		_, err := head.Cut(message) // the client's node rejects a malformed head
		p.endless.Store(err == nil && wire.IsEndless(string(head.Headers.Get("Content-Type"))))
	}
	p.begun.Store(flags&wire.ResponseInterim == 0)
}

// finisher waits for the requests of one room, or of all rooms of a tunnel.
type finisher struct {
	rooms         func() []*HostedRoom
	holds         *atomic.Int32          // the hosted rooms open no request while it is above 0
	lastSerial    uint64                 // the serial of the newest session when the stop began
	isLastBackend func(*HostedRoom) bool // reports whether no backend could repeat a request; nil unless the backend stops
}

func (h *HostedRoom) finisher() finisher {
	return finisher{rooms: func() []*HostedRoom { return []*HostedRoom{h} }, holds: &h.requestPauses, lastSerial: h.owner.lastSerial.Load()}
}

func (t *Tunnel) finisher() finisher {
	return finisher{rooms: t.backend.allRooms, holds: &t.requestPauses, lastSerial: t.owner.lastSerial.Load()}
}

// finish follows StopTime.step until it says to stop, or until ctx ends. New requests then wait for resume.
func (f finisher) finish(ctx context.Context, stop StopTime) {
	seen := make(map[*HostedSession]time.Time)
	for {
		f.holds.Add(1)
		f.findRequests(seen) // no request opens during a hold, so none is missed
		if f.awaitChange(ctx, stop, seen, holdRequests) == stopNow || ctx.Err() != nil {
			return
		}
		f.resume()
		f.awaitChange(ctx, stop, seen, serveRequests)
	}
}

// awaitChange returns the first step that differs from current, or stopNow when ctx ends.
func (f finisher) awaitChange(ctx context.Context, stop StopTime, seen map[*HostedSession]time.Time, current stopStep) stopStep {
	searched := time.Now()
	for {
		if step := stop.step(time.Now(), f.stillOpen(seen)); step != current {
			return step
		}
		if !chans.Sleep(ctx, finishPoll) {
			return stopNow
		}
		if time.Since(searched) >= quickRequests { // a search visits all sessions too
			f.findRequests(seen)
			searched = time.Now()
		}
	}
}

// findRequests notes when it has first seen each open request.
func (f finisher) findRequests(seen map[*HostedSession]time.Time) {
	for _, h := range f.rooms() {
		for _, s := range h.openRequests() {
			if _, known := seen[s]; !known {
				seen[s] = time.Now()
			}
		}
	}
}

// stillOpen describes the requests in seen, and deletes those that have ended.
func (f finisher) stillOpen(seen map[*HostedSession]time.Time) (open []openRequest) {
	for s, at := range seen {
		s.hosted.room.Lock()
		isOpen := s.isFiniteRequest()
		s.hosted.room.Unlock()
		if isOpen {
			open = append(open, openRequest{kind: f.kindOf(s), isEarly: s.serial <= f.lastSerial, seen: at})
		} else {
			delete(seen, s)
		}
	}
	return open
}

func (f finisher) kindOf(s *HostedSession) requestKind {
	switch {
	case s.info.Kind != tunnel.SafeRequest || s.response.begun.Load():
		return unrepeatable
	case isLongPoll(s.info.Join):
		return longPoll
	case f.isLastBackend != nil && f.isLastBackend(s.hosted):
		return lastBackendGet
	}
	return repeatableGet
}

// resume ends one hold, and opens the requests that have waited.
func (f finisher) resume() {
	f.holds.Add(-1)
	for _, h := range f.rooms() {
		h.room.Update(func() {
			for _, s := range h.Sessions() {
				if h.tunnel != nil && h.move == nil && s.info.Kind.IsRequest() && s.state == sessionWaiting {
					s.Open(true)
				}
			}
		})
	}
}

func isLongPoll(join []byte) bool {
	var body wire.JoinBody
	var head wire.RequestHead
	return body.Decode(join) == nil && head.Decode(body.Request) == nil && wire.IsLongPoll(string(head.Target))
}

// openRequests returns the room's open requests, except for wakes and endless streams. It locks the room.
func (h *HostedRoom) openRequests() (open []*HostedSession) {
	h.room.Lock()
	defer h.room.Unlock()
	for _, s := range h.sessions {
		if s.isFiniteRequest() {
			open = append(open, s)
		}
	}
	return open
}

func (s *HostedSession) isFiniteRequest() bool {
	isEndless := s.info.Kind == tunnel.SafeRequest && s.response.endless.Load()
	return s.state == sessionOpen && s.info.Kind.IsRequest() && s.info.Kind != tunnel.Wake && !isEndless
}

// finishBeforeMove lets a room's requests finish while its sessions go on. New requests then wait for resume.
// If another move, such as a failover, begins meanwhile, finishBeforeMove waits for its end too.
func (t *Tunnel) finishBeforeMove(ctx context.Context, id wire.RoomID) (resume func()) {
	h := t.backend.hostedRoom(id)
	if h == nil {
		return func() {}
	}
	f := h.finisher()
	wasMoving := h.isMoving()
	f.finish(ctx, t.stopTime())
	for !wasMoving && h.isMoving() && ctx.Err() == nil {
		chans.Sleep(ctx, finishPoll)
	}
	return f.resume
}

// isMoving locks the room.
func (h *HostedRoom) isMoving() bool {
	h.room.Lock()
	defer h.room.Unlock()
	return h.move != nil
}

// tailWait is how long the ends of responses may take to leave for their clients' nodes.
const tailWait = time.Second

// awaitTails waits for the responses that have ended on the tunnel, but still wait for a link.
func (t *Tunnel) awaitTails(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, tailWait)
	defer cancel()
	for t.owner.Remote.HasQueued(t.Backend) {
		if !chans.Sleep(ctx, finishPoll) {
			return
		}
	}
}
