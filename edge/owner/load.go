package owner

import (
	"context"
	"time"
)

// A backend from Hathora's builder loads a room on the first SUBSCRIBE. If a second SUBSCRIBE arrives meanwhile, the backend
// loads the room again and forgets the first user. The host therefore announces one user, and announces the others after the
// backend's first message.

// loadTimeout is how long the host waits for the backend's first message before assuming that the room has loaded. Some
// backends stay silent until a client sends a message.
const loadTimeout = time.Second

// isolationTimeout is the longest time that a room waits for the isolation semaphore, after a backend has died while loading it.
const isolationTimeout = 3 * time.Second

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
	h.load, h.unknown = l, !t.known.has(h.room.ID)
	h.owner.Accounts.setLoading(h.backend.Process, h.room.ID, true)
	if t.hasEnded(h.room.ID, h.epoch) {
		h.owner.env.Go(func(context.Context) { // the caller is still adding a member
			h.room.Update(func() {
				if h.load == l {
					h.removeRoom()
				}
			})
		})
		return
	}
	crashes, _ := h.owner.crashes.rooms.Get(h.room.Key)
	suspect := crashes.count == 1
	h.owner.env.Go(func(ctx context.Context) {
		if suspect {
			select {
			case t.isolation <- struct{}{}:
				defer func() { <-t.isolation }()
			case <-time.After(isolationTimeout):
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
	h.owner.crashes.rooms.Take(h.room.Key)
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
