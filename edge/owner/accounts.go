package owner

import (
	"maps"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// confirmDelay is how long a tunnel must keep working before an UNSUBSCRIBE sent on it counts as received. The node
	// relies on time because legacy backends send no acknowledgements.
	confirmDelay = 10 * time.Second
	// leaveTTL is how long the node keeps trying to notify an unreachable backend that a user has left.
	leaveTTL = 10 * time.Minute
	// maxLeaves is the maximum number of pending leave notifications per backend process. The node drops any excess.
	maxLeaves = 100_000
	// maxLedgers limits the number of backend processes with pending leave notifications. Above the limit, the node drops
	// the notifications for backends that are gone.
	maxLedgers = 10_000
)

// Accounts tracks the users in each room of each backend process, so that the backend is notified whenever a user leaves. It
// is safe for concurrent use.
//
// A legacy backend keeps a user until it receives UNSUBSCRIBE, even across reconnects. An account therefore counts each
// user's sessions, and queues a leave notification when the last session ends. The node resends the notification on every
// new tunnel of the process, until one tunnel has worked for confirmDelay. The notification is canceled if the user rejoins.
//
// A native backend tracks sessions itself. Its accounts hold only the sessions that ended while it was unreachable.
//
// Both the client's node and the owner node keep an account, so the notification survives the failure of either node.
type Accounts struct {
	owner *Owner

	mu      sync.Mutex
	ledgers map[Process]*ledger
}

// ledger holds the accounts of one backend process.
type ledger struct {
	accounts map[wire.RoomID]*account
	pending  map[wire.RoomID]*account // accounts with pending leave notifications
	leaves   int
}

type account struct {
	sessions map[string]int // open sessions per user
	leaves   map[leaveKey]*leave
	loading  bool // the backend is loading the room, so notifications stay queued
}

type leaveKey struct {
	user string
	conn wire.ConnID // zero for a legacy backend
}

type leave struct {
	session tunnel.Session
	sentTo  Attachment // tunnel that last carried the notification; zero if unsent
	since   time.Time  // when the notification was queued or last sent
}

// updateAccount calls change with the account of a room, and creates the account if necessary.
func (as *Accounts) updateAccount(p Process, id wire.RoomID, change func(l *ledger, a *account)) {
	as.mu.Lock()
	defer as.mu.Unlock()
	l := as.ledgers[p]
	if l == nil {
		l = &ledger{accounts: make(map[wire.RoomID]*account), pending: make(map[wire.RoomID]*account)}
		as.ledgers[p] = l
	}
	a := l.accounts[id]
	if a == nil {
		a = &account{sessions: make(map[string]int), leaves: make(map[leaveKey]*leave)}
		l.accounts[id] = a
	}
	defer l.reindex(id, a, len(a.leaves))
	change(l, a)
}

// reindex updates the ledger's counter and maps after account a has changed. leavesBefore is len(a.leaves) before the
// change.
func (l *ledger) reindex(id wire.RoomID, a *account, leavesBefore int) {
	l.leaves += len(a.leaves) - leavesBefore
	if len(a.leaves) > 0 {
		l.pending[id] = a
		return
	}
	delete(l.pending, id)
	if len(a.sessions) == 0 && !a.loading {
		delete(l.accounts, id)
	}
}

// recordLeave queues a leave notification. It does nothing if the user still has a session, the notification is already
// queued, or the ledger is full.
func (l *ledger) recordLeave(a *account, key leaveKey, s *tunnel.Session, sentTo Attachment) {
	if a.sessions[s.User] == 0 && a.leaves[key] == nil && l.leaves < maxLeaves {
		a.leaves[key] = &leave{*s, sentTo, time.Now()}
	}
}

// endSession decrements a user's session count and reports whether it reached zero.
func (a *account) endSession(user string) bool {
	if a.sessions[user] > 1 {
		a.sessions[user]--
		return false
	}
	delete(a.sessions, user)
	return true
}

// AddSession records a new session of a user. The caller must later call Leave, LeaveLater or Forget once.
func (as *Accounts) AddSession(p Process, s *tunnel.Session) {
	if !p.Native {
		as.updateAccount(p, s.Room, func(_ *ledger, a *account) {
			a.sessions[s.User]++
			delete(a.leaves, leaveKey{user: s.User})
		})
	}
}

// Leave records the end of a session while its backend is reachable. It reports whether the caller must send a leave
// notification on the tunnel that sentTo identifies.
func (as *Accounts) Leave(p Process, s *tunnel.Session, sentTo Attachment) (send bool) {
	if p.Native {
		return true
	}
	as.updateAccount(p, s.Room, func(l *ledger, a *account) {
		send = a.endSession(s.User)
		l.recordLeave(a, leaveKey{user: s.User}, &tunnel.Session{Room: s.Room, Epoch: s.Epoch, User: s.User}, sentTo) // omits the large join body
	})
	return send
}

// LeaveLater records the end of a session, and notifies the backend as soon as it is reachable. The caller must hold r's
// lock.
func (as *Accounts) LeaveLater(r *room.Room, p Process, s *tunnel.Session) {
	if !p.Native {
		as.Leave(p, s, Attachment{})
	} else if row := as.owner.rooms.Row(r.Key); row.Placed() && row.Epoch == s.Epoch {
		as.updateAccount(p, s.Room, func(l *ledger, a *account) { l.recordLeave(a, leaveKey{s.User, s.Conn}, s, Attachment{}) })
	}
	r.AfterUnlock(func() { as.SendLeaves(p, &r.ID) })
}

// Forget removes a session from its user's count without notifying the backend.
func (as *Accounts) Forget(p Process, s *tunnel.Session) {
	if !p.Native {
		as.updateAccount(p, s.Room, func(_ *ledger, a *account) { a.endSession(s.User) })
	}
}

// ImportLeave queues a leave notification that another node has forwarded for a legacy backend.
func (as *Accounts) ImportLeave(p Process, s *tunnel.Session) {
	as.updateAccount(p, s.Room, func(l *ledger, a *account) { l.recordLeave(a, leaveKey{user: s.User}, s, Attachment{}) })
}

func (as *Accounts) setLoading(p Process, id wire.RoomID, loading bool) {
	as.updateAccount(p, id, func(_ *ledger, a *account) { a.loading = loading })
}

// filterLeaves deletes each of p's pending leave notifications for which keep returns false. It skips rooms that are
// loading. If onlyRoom is not nil, it visits just that room.
func (as *Accounts) filterLeaves(p Process, onlyRoom *wire.RoomID, keep func(*leave) bool) {
	as.mu.Lock()
	defer as.mu.Unlock()
	l := as.ledgers[p]
	if l == nil {
		return
	}
	accounts := l.pending
	if onlyRoom != nil {
		accounts = map[wire.RoomID]*account{*onlyRoom: l.pending[*onlyRoom]}
	}
	for id, a := range accounts {
		if a != nil && !a.loading {
			before := len(a.leaves)
			maps.DeleteFunc(a.leaves, func(_ leaveKey, lv *leave) bool { return !keep(lv) })
			l.reindex(id, a, before)
		}
	}
}

// MarkUnsent makes the next SendLeaves call resend p's pending leave notifications. If onlyRoom is not nil, other rooms are
// unaffected.
func (as *Accounts) MarkUnsent(p Process, onlyRoom *wire.RoomID) {
	as.filterLeaves(p, onlyRoom, func(lv *leave) bool {
		lv.sentTo = Attachment{}
		return true
	})
}

// SendLeaves sends the pending leave notifications to p, if p is reachable. If onlyRoom is not nil, it skips other rooms.
// The caller must not hold any lock.
func (as *Accounts) SendLeaves(p Process, onlyRoom *wire.RoomID) {
	o := as.owner
	entry, ok := o.lookupProcess(p)
	if !ok {
		return
	}
	if t := o.Tunnel(entry.ID); t != nil && t.Gen == entry.Gen {
		if as.queueLeaves(t, onlyRoom) {
			t.Conn.Flush()
		}
	} else if o.Remote.Reachable(&entry) {
		var sessions []tunnel.Session
		as.SendUnsent(p, onlyRoom, Attachment{entry.ID, entry.Gen}, func(s *tunnel.Session) { sessions = append(sessions, *s) })
		o.Remote.SendLeaves(&entry, sessions)
	}
}

// queueLeaves queues the pending notifications on a tunnel of this node, and reports whether there were any. It holds as.mu
// meanwhile, so that they cannot arrive after the user's next SUBSCRIBE. The caller must flush the tunnel.
func (as *Accounts) queueLeaves(t *Tunnel, onlyRoom *wire.RoomID) (queued bool) {
	if t.syncing.Load() {
		return false
	}
	as.SendUnsent(t.backend.Process, onlyRoom, t.Attachment, func(s *tunnel.Session) {
		queued = true
		if t.backend.Native {
			SendNativeLeave(t.Conn, t.Gen, t.channels.Add(nil), s)
			return
		}
		if t.hasEnded(s.Room, s.Epoch) {
			return
		}
		if !t.known.has(s.Room) {
			t.known.swapLastUnknown(unknownFrame{s.Room, time.Now()})
		}
		downlink := t.Conn.Downlink(s.Room, s.Epoch)
		downlink.Close(s, s.Next, wire.CodeGoingAway)
		downlink.End()
	})
	return queued
}

// SendUnsent calls send, with as.mu held, for each leave notification that the given tunnel has not carried yet. It deletes
// a native backend's notifications immediately, and a legacy backend's after confirmDelay. If onlyRoom is not nil, it skips
// other rooms.
func (as *Accounts) SendUnsent(p Process, onlyRoom *wire.RoomID, to Attachment, send func(*tunnel.Session)) {
	now := time.Now()
	as.filterLeaves(p, onlyRoom, func(lv *leave) bool {
		if s := &lv.session; p.Native {
			if as.owner.rooms.Row(room.Key{App: p.App, ID: s.Room}).Assigns(to.Backend, s.Epoch) {
				send(s)
			}
			return false
		}
		if lv.sentTo != to {
			lv.sentTo, lv.since = to, now
			send(&lv.session)
		}
		return now.Sub(lv.since) <= confirmDelay
	})
}

// SendNativeLeave ends a session that was open on an earlier connection. It reopens the session first, because a CLOSE frame
// must refer to an open channel.
func SendNativeLeave(conn tunnel.End, gen wire.Gen, channel uint32, s *tunnel.Session) {
	s.Gen, s.Channel, s.Resumed = gen, channel, true
	downlink := conn.Downlink(s.Room, s.Epoch)
	downlink.Open(s)
	downlink.Close(s, s.Next, wire.CodeGoingAway)
}

// sweep retries the pending leave notifications and drops the expired ones.
func (as *Accounts) sweep() {
	var pending []Process
	as.mu.Lock()
	for p, l := range as.ledgers {
		if l.leaves > 0 {
			pending = append(pending, p)
		} else if len(l.accounts) == 0 {
			delete(as.ledgers, p)
		}
	}
	as.mu.Unlock()
	now := time.Now()
	for i, p := range pending {
		entry, live := as.owner.lookupProcess(p)
		if live && as.owner.Remote.IsPeer(entry.Node) && !as.owner.Remote.Reachable(&entry) {
			as.MarkUnsent(p, nil) // the link may end before it delivers the notifications
		}
		as.SendLeaves(p, nil)
		useful := live || !p.Native && i < maxLedgers
		as.filterLeaves(p, nil, func(lv *leave) bool { return useful && now.Sub(lv.since) < leaveTTL })
	}
}
