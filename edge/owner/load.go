package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file works around two flaws of legacy backends.
//
// A backend from Hathora's builder loads a room on the first SUBSCRIBE. If a second SUBSCRIBE arrives meanwhile, the backend
// loads the room again and forgets the first user. The host therefore announces one user, and announces the others after the
// backend's first message.
//
// Some backends crash on a SUBSCRIBE for a room that they do not have. If a backend dies while taking over rooms, the next
// backend loads those rooms one at a time. If the second backend dies too, the node removes the room that was loading. After
// a third crash, the node removes all rooms that were loading.

const (
	// loadTimeout is how long the host waits for the backend's first message before assuming that the room has loaded. Some
	// backends stay silent until a client sends a message.
	loadTimeout     = time.Second
	crashTTL        = 10 * time.Minute
	maxCrashedRooms = 100_000
)

// roomLoad tracks a room that a legacy backend is loading. The room's lock guards all fields.
type roomLoad struct {
	takeover bool          // the room already had users on an earlier tunnel
	started  bool          // the first user has been announced
	finished bool          // the backend has replied, or the node has stopped waiting
	done     chan struct{} // closed when finished is set
}

// finish marks the load as finished and wakes its waiters. It does nothing if l is nil.
func (l *roomLoad) finish() {
	if l != nil && !l.finished {
		l.finished = true
		close(l.done)
	}
}

func (h *Host) startLoad(first *Member) {
	t, l := h.tunnel, &roomLoad{takeover: first.info.Resumed || first.announced, done: make(chan struct{})}
	h.load = l
	h.owner.Accounts.setLoading(h.backend.Process, h.room.ID, true)
	crashes, _ := h.owner.crashes.Get(h.room.Key)
	suspect := crashes == 1
	h.owner.env.Go(func(ctx context.Context) {
		if suspect {
			select {
			case t.isolation <- struct{}{}:
				defer func() { <-t.isolation }()
			case <-time.After(room.IsolationTimeout):
			case <-l.done:
			case <-ctx.Done():
			}
			h.room.Update(func() { h.announceFirstUser(l) })
		}
		select {
		case <-l.done:
		case <-time.After(loadTimeout):
		case <-ctx.Done():
			return
		}
		h.room.Update(func() { h.announceOtherUsers(l) })
	})
	if !suspect {
		h.announceFirstUser(l)
	}
}

func (h *Host) announceFirstUser(l *roomLoad) {
	if h.load != l {
		return
	}
	members := h.membersInJoinOrder()
	for i, m := range members {
		if m.info.User == members[0].info.User {
			l.started = true
			m.open(i == 0)
		}
	}
}

// announceOtherUsers subscribes the remaining users once the backend has loaded the room. It keeps the join order, because
// many games give the first player a special role.
func (h *Host) announceOtherUsers(l *roomLoad) {
	if h.load != l {
		return
	}
	defer h.endLoad() // leave notifications stay queued until all users have been announced
	h.owner.crashes.Take(h.room.Key)
	subscribed := make(map[string]bool)
	for _, m := range h.membersInJoinOrder() {
		if m.state == memberWaiting {
			m.open(!subscribed[m.info.User])
			subscribed[m.info.User] = true
		}
		if m.state == memberLoading {
			m.resume()
		}
	}
	h.room.AfterUnlock(func() { h.owner.Accounts.SendLeaves(h.backend.Process, &h.room.ID) })
}

func (h *Host) endLoad() {
	if h.load != nil {
		h.load.finish()
		h.load = nil
		h.owner.Accounts.setLoading(h.backend.Process, h.room.ID, false)
	}
}

// recordCrash counts the backend's crash against each room that the backend was taking over. It removes a room that had
// started loading and was also involved in an earlier crash.
func (t *Tunnel) recordCrash() {
	var fatal []*Host
	for _, h := range t.backend.allHosts() {
		h.room.Lock()
		if l := h.load; h.tunnel == t && l != nil && l.takeover && !l.finished {
			crashes := t.owner.crashes.Take(h.room.Key) + 1
			t.owner.crashes.Add(h.room.Key, crashes, crashTTL)
			if l.started && crashes > 1 {
				fatal = append(fatal, h)
			}
		}
		h.room.Unlock()
	}
	// Remove the rooms in a second pass. Each removal lets another room start loading, and the first pass would wrongly
	// blame that room for the crash.
	for _, h := range fatal {
		t.env.Log.Warn("removing a room: several backends died while loading it", "app", h.room.App.String(), "room", h.room.ID.String())
		h.room.Update(h.removeCrashingRoom)
	}
}

func (h *Host) removeCrashingRoom() {
	o, r, refusal := h.owner, h.room, room.Refusal(wire.CodeRoomNotFound)
	if h.ended.Load() || r.Frozen() {
		return
	}
	o.rooms.Deny(r.Key)
	for _, m := range h.members {
		m.Discard()
		m.Kick(refusal.Code, refusal.Reason)
	}
	o.freezeWhile(r, refusal, func(ctx context.Context) {
		if err := o.env.Placer.Release(ctx, r.App, r.ID, h.epoch); err != nil {
			o.env.LogFailedProposal("release", r.App, r.ID, err)
		}
	})
}
