package room

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// pause measures how long a room's sessions wait between two backends. Unlike Room.heldSince, it also covers moves on command,
// the grace period on another node, and the time in which the next backend loads the room.
type pause struct {
	epoch wire.Epoch // the last epoch that served the sessions, or 0
	since time.Time  // zero while the sessions are served
}

// measurePause runs after every Update. It reports a pause once the sessions are served again or have all left, unless the room
// has stayed on its backend.
func (r *Room) measurePause() {
	p, empty := &r.pause, len(r.sessions) == 0
	if !empty && !r.isServed(r.sessions[0]) {
		if p.since.IsZero() {
			p.since = time.Now()
		}
		return
	}
	if p.epoch != 0 && !p.since.IsZero() && r.env.OnPause != nil {
		if row := r.registry.Row(r.Key); !row.Placed() || row.Epoch != p.epoch {
			r.env.OnPause(r.App, r.ID, p.epoch, time.Since(p.since))
		}
	}
	*p = pause{}
	if !empty {
		p.epoch = r.row.Epoch
	}
}

func (r *Room) isServed(s *Session) bool {
	return r.heldSince.IsZero() && s.channel != nil && s.channel.Downlink() != nil && (s.accepted || !r.row.Native)
}
