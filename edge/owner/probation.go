package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// A probation is the wait of a room's suspect for its try on one tunnel. The room's lock guards it. Package crashes has the rules.
type probation struct {
	timer *time.Timer // nil unless a session waits
}

// start makes the room's sessions go on at the given time.
func (p *probation) start(h *HostedRoom, tryAt time.Time) {
	if p.timer != nil {
		return
	}
	h.tunnel.tracer.announcePostponement(h.room.ID, h.epoch, tryAt)
	h.room.FlushLater(h.downlink.Conn)
	var timer *time.Timer
	timer = time.AfterFunc(time.Until(tryAt), func() {
		h.owner.env.Go(func(context.Context) {
			h.room.Update(func() {
				if p.timer == timer {
					p.end(h)
				}
			})
		})
	})
	p.timer = timer
}

// end opens the sessions that have waited, and lets the messages of the others pass. During a move, they stay closed until it ends.
func (p *probation) end(h *HostedRoom) {
	p.timer = nil
	for _, s := range h.Sessions() {
		switch {
		case s.state == sessionWaiting && h.move == nil:
			s.Open(true)
		case s.state == sessionOpen && s.onProbation:
			isCleared := s.passCrashCheck()
			if isCleared {
				s.resume()
				h.room.FlushLater(h.downlink.Conn)
			}
		}
	}
}

// stop must be called when the hosted room leaves its tunnel.
func (p *probation) stop() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}

// passCrashCheck reports whether the session may be open on its room's tunnel. If not, it waits or has been closed.
func (s *HostedSession) passCrashCheck() bool {
	h := s.hosted
	c := h.tunnel.tracer.admit(h.room.ID, h.epoch, s.info)
	s.onProbation = c.onlyMessages
	if c.refusal != "" {
		s.Discard()
		s.Kick(wire.CodeTryLater, c.refusal)
	} else if !c.tryAt.IsZero() {
		h.probation.start(h, c.tryAt)
	}
	return c.allowsFrame()
}
