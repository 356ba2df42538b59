package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// A probation is the wait of a room's suspect for its try on one tunnel. The room's lock guards it. Package crashes has the rules.
type probation struct {
	timer *time.Timer // nil unless a member waits
}

// start makes the host's members go on at the given time.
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

// end opens the members that have waited, and lets the messages of the others pass. During a move, they stay closed until it ends.
func (p *probation) end(h *HostedRoom) {
	p.timer = nil
	for _, m := range h.Members() {
		switch {
		case m.state == memberWaiting && h.move == nil:
			m.Open(true)
		case m.state == memberOpen && m.onProbation && m.passCrashCheck():
			m.resume()
			h.room.FlushLater(h.downlink.Conn)
		}
	}
}

// stop must be called when the host leaves its tunnel.
func (p *probation) stop() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}

// passCrashCheck reports whether the member may be open on its host's tunnel. If not, it waits or has been closed.
func (m *HostedSession) passCrashCheck() bool {
	h := m.host
	c := h.tunnel.tracer.admit(h.room.ID, h.epoch, m.info)
	m.onProbation = c.onlyMessages
	if c.refusal != "" {
		m.Discard()
		m.Kick(wire.CodeTryLater, c.refusal)
	} else if !c.tryAt.IsZero() {
		h.probation.start(h, c.tryAt)
	}
	return c.allowsFrame()
}
