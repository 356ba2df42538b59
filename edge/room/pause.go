package room

import (
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/wire"
)

// Hold describes the start or the end of a wait for a room's backend. A session that leaves during the wait has its own end.
type Hold struct {
	App      wire.AppID
	Room     wire.RoomID
	Sessions []client.SessionInfo // the waiting sessions of this node
	Since    time.Time
	Epoch    wire.Epoch // served the sessions until Since
	Until    time.Time  // zero at the start
	Next     wire.Epoch // serves the sessions from Until, and may equal Epoch; 0 if the sessions have ended instead

	// EpochEnded is true if the room has left Epoch. It is set only at the end of the whole room's wait, which may have no sessions left.
	EpochEnded bool
}

// pause measures how long a room's sessions wait between two backends. Unlike Room.heldSince, it also covers moves on command,
// the grace period on another node, and the time in which the next backend loads the room.
type pause struct {
	epoch wire.Epoch // the last epoch that served the sessions, or 0
	since time.Time  // zero while the sessions are served
	held  bool       // Registry.OnHold has reported the start
}

// measurePause runs after every Update. A pause ends once the sessions are served again or have all left.
func (r *Room) measurePause() {
	p, empty := &r.pause, len(r.sessions) == 0
	if !empty && !r.isServed(r.sessions[0]) {
		if p.since.IsZero() {
			p.since = time.Now()
		}
		if !p.held && p.epoch != 0 && (r.sessions[0].everAccepted || !r.row.acks()) { // a new session only waits for its join
			p.held = true
			r.report(Hold{Next: r.row.Epoch}, r.markHeld(true)...)
		}
		return
	}
	if p.epoch != 0 && !p.since.IsZero() {
		r.reportEnd()
	}
	*p = pause{}
	if !empty {
		p.epoch = r.row.Epoch
	}
}

// reportEnd omits the sessions that have joined during the pause.
func (r *Room) reportEnd() {
	p, row := &r.pause, r.registry.Row(r.Key)
	end := Hold{Until: time.Now(), Next: r.row.Epoch}
	end.EpochEnded = !row.Placed() || row.Epoch != p.epoch
	if p.held || end.EpochEnded {
		r.report(end, r.markHeld(false)...)
	}
}

// markHeld sets Session.held for all sessions, and returns the clients for which it has changed.
func (r *Room) markHeld(held bool) (changed []client.Out) {
	for _, s := range r.sessions {
		if s.held != held {
			s.held, changed = held, append(changed, s.out)
		}
	}
	return changed
}

// report completes hold, and passes it on after the room is unlocked, because Info makes a system call.
func (r *Room) report(hold Hold, clients ...client.Out) {
	if r.registry.OnHold == nil {
		return
	}
	hold.App, hold.Room, hold.Since, hold.Epoch = r.App, r.ID, r.pause.since, r.pause.epoch
	r.AfterUnlock(func() {
		for _, out := range clients {
			hold.Sessions = append(hold.Sessions, out.Info())
		}
		r.registry.OnHold(hold)
	})
}

func (r *Room) isServed(s *Session) bool {
	return r.heldSince.IsZero() && s.channel != nil && s.channel.Downlink() != nil && (s.accepted || !r.row.acks())
}
