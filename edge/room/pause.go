package room

import (
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/wire"
)

// Hold describes the start or the end of a wait for a room's backend.
type Hold struct {
	App      wire.AppID
	Room     wire.RoomID
	Sessions []client.SessionInfo // the waiting sessions of this node
	Since    time.Time
	Epoch    wire.Epoch // served the sessions until Since
	Until    time.Time  // zero at the start
	Next     wire.Epoch // serves the sessions from Until, and may equal Epoch; 0 if the sessions have ended instead
}

// pause measures how long a room's sessions wait between two backends. Unlike Room.heldSince, it also covers moves on command,
// the grace period on another node, and the time in which the next backend loads the room.
type pause struct {
	epoch wire.Epoch // the last epoch that served the sessions, or 0
	since time.Time  // zero while the sessions are served
	held  bool       // Registry.OnHold has reported the start
}

// measurePause runs after every Update. It reports a pause once the sessions are served again or have all left, unless the room
// has stayed on its backend.
func (r *Room) measurePause() {
	p, empty := &r.pause, len(r.sessions) == 0
	if !empty && !r.isServed(r.sessions[0]) {
		if p.since.IsZero() {
			p.since = time.Now()
		}
		if !p.held && p.epoch != 0 && (r.sessions[0].everAccepted || !r.row.Native) { // a new session only waits for its join
			p.held = true
			r.reportHold(time.Time{})
		}
		return
	}
	if p.held && !empty {
		r.reportHold(time.Now())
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

// reportHold reports the end of a hold, or its start if until is zero. It omits sessions that joined during the hold.
func (r *Room) reportHold(until time.Time) {
	if r.registry.OnHold == nil {
		return
	}
	var clients []client.Out
	for _, s := range r.sessions {
		if s.held || until.IsZero() {
			s.held, clients = until.IsZero(), append(clients, s.out)
		}
	}
	r.callOnHold(until, r.row.Epoch, clients...)
}

func (r *Room) callOnHold(until time.Time, next wire.Epoch, clients ...client.Out) {
	hold := Hold{App: r.App, Room: r.ID, Since: r.pause.since, Epoch: r.pause.epoch, Until: until, Next: next}
	r.AfterUnlock(func() { // Info makes a system call
		for _, out := range clients {
			hold.Sessions = append(hold.Sessions, out.Info())
		}
		r.registry.OnHold(hold)
	})
}

func (r *Room) isServed(s *Session) bool {
	return r.heldSince.IsZero() && s.channel != nil && s.channel.Downlink() != nil && (s.accepted || !r.row.Native)
}
