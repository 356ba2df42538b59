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
	// maxLeaves is the maximum number of pending leaves per backend process. Further leaves are not recorded.
	maxLeaves = 100_000
	// maxLedgers limits the number of backend processes with pending leaves. Above the limit, the node drops the leaves of
	// backends that are gone.
	maxLedgers = 10_000
)

// Accounts tracks the users that each backend process has in each room, so that the backend learns of every leave. It is
// safe for concurrent use.
//
// A legacy backend keeps a user until it receives UNSUBSCRIBE, even across reconnects. An account therefore counts each
// user's sessions, and records a leave when the last session ends. The node sends the leave to every new tunnel of the
// process, until one tunnel has worked for confirmDelay. The leave is canceled if the user joins again.
//
// A native backend tracks sessions itself. Its accounts hold only the sessions that ended while it was unreachable.
//
// Both the client's node and the owner node keep an account, so a leave is still delivered if one of the two nodes fails.
type Accounts struct {
	owner *Owner

	mu      sync.Mutex
	ledgers map[Process]*ledger
}

// ledger holds the accounts of one backend process.
type ledger struct {
	accounts map[wire.RoomID]*account
	pending  map[wire.RoomID]*account // accounts with pending leaves
	leaves   int
}

type account struct {
	sessions map[string]int // open sessions per user
	leaves   map[leaveKey]*leave
	loading  bool // the backend is loading the room, so leaves stay queued
}

type leaveKey struct {
	user string
	conn wire.ConnID // zero for a legacy backend
}

type leave struct {
	session tunnel.Session
	sentTo  Attachment // zero if the leave is unsent
	since   time.Time  // when the leave was recorded or last sent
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

// reindex updates the ledger's leave count and maps after an account has changed. leavesBefore is the number of leaves that
// the account had before the change.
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

// recordLeave queues a leave for delivery. It does nothing if the user still has a session, the leave is already queued or
// the ledger is full.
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

// Leave records the end of a session while its backend is reachable. It reports whether the caller must send the leave on
// the tunnel that sentTo identifies.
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

// LeaveLater records the end of a session, and sends the leave as soon as the backend can receive it. The caller must hold
// r's lock.
func (as *Accounts) LeaveLater(r *room.Room, p Process, s *tunnel.Session) {
	if !p.Native {
		as.Leave(p, s, Attachment{})
	} else if row := as.owner.rooms.Row(r.Key); row.Placed() && row.Epoch == s.Epoch {
		as.updateAccount(p, s.Room, func(l *ledger, a *account) { l.recordLeave(a, leaveKey{s.User, s.Conn}, s, Attachment{}) })
	}
	r.AfterUnlock(func() { as.SendLeaves(p, &r.ID) })
}

// Forget removes a session from its user's count without recording a leave, so the backend is not notified.
func (as *Accounts) Forget(p Process, s *tunnel.Session) {
	if !p.Native {
		as.updateAccount(p, s.Room, func(_ *ledger, a *account) { a.endSession(s.User) })
	}
}

// ImportLeave records a leave that another node has reported for a legacy backend.
func (as *Accounts) ImportLeave(p Process, s *tunnel.Session) {
	as.updateAccount(p, s.Room, func(l *ledger, a *account) { l.recordLeave(a, leaveKey{user: s.User}, s, Attachment{}) })
}

func (as *Accounts) setLoading(p Process, id wire.RoomID, loading bool) {
	as.updateAccount(p, id, func(_ *ledger, a *account) { a.loading = loading })
}

// filterLeaves calls keep for each leave that is pending for p, and deletes the leave if keep returns false. It skips rooms
// that are loading. A non-nil room ID restricts the call to that room.
func (as *Accounts) filterLeaves(p Process, only *wire.RoomID, keep func(*leave) bool) {
	as.mu.Lock()
	defer as.mu.Unlock()
	l := as.ledgers[p]
	if l == nil {
		return
	}
	accounts := l.pending
	if only != nil {
		accounts = map[wire.RoomID]*account{*only: l.pending[*only]}
	}
	for id, a := range accounts {
		if a != nil && !a.loading {
			before := len(a.leaves)
			maps.DeleteFunc(a.leaves, func(_ leaveKey, lv *leave) bool { return !keep(lv) })
			l.reindex(id, a, before)
		}
	}
}

// MarkUnsent makes the next SendLeaves call resend the leaves that are pending for p. A non-nil room ID restricts the call
// to that room.
func (as *Accounts) MarkUnsent(p Process, only *wire.RoomID) {
	as.filterLeaves(p, only, func(lv *leave) bool {
		lv.sentTo = Attachment{}
		return true
	})
}

// SendLeaves sends the pending leaves to a backend process, if the process is reachable. A non-nil room ID restricts the
// call to that room. The caller must not hold any lock.
func (as *Accounts) SendLeaves(p Process, only *wire.RoomID) {
	o := as.owner
	entry, ok := o.lookupProcess(p)
	if !ok {
		return
	}
	if t := o.Tunnel(entry.ID); t != nil && t.Gen == entry.Gen {
		as.sendLeavesOnTunnel(t, only)
	} else if o.Remote.Reachable(&entry) {
		var sessions []tunnel.Session
		as.SendUnsent(p, only, Attachment{entry.ID, entry.Gen}, func(s *tunnel.Session) { sessions = append(sessions, *s) })
		o.Remote.SendLeaves(&entry, sessions)
	}
}

// sendLeavesOnTunnel sends pending leaves to a tunnel on this node. It queues them while holding as.mu, so that a leave cannot arrive
// after the user's next SUBSCRIBE.
func (as *Accounts) sendLeavesOnTunnel(t *Tunnel, only *wire.RoomID) {
	if t.syncing.Load() {
		return
	}
	sent := false
	as.SendUnsent(t.backend.Process, only, t.Attachment, func(s *tunnel.Session) {
		sent = true
		if t.backend.Native {
			SendNativeLeave(t.Conn, t.Gen, t.channels.Add(nil), s)
			return
		}
		downlink := t.Conn.Downlink(s.Room, s.Epoch)
		downlink.Close(s, s.Next, wire.CodeGoingAway)
		downlink.End()
	})
	if sent {
		t.Conn.Flush()
	}
}

// SendUnsent calls send for each leave that has not been sent to the given tunnel yet, and deletes the leaves that count as
// received. It holds as.mu while calling send.
func (as *Accounts) SendUnsent(p Process, only *wire.RoomID, to Attachment, send func(*tunnel.Session)) {
	now := time.Now()
	as.filterLeaves(p, only, func(lv *leave) bool {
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

// sweep retries the pending leaves and drops the expired ones.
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
			as.MarkUnsent(p, nil) // the link may end before it delivers the leaves
		}
		as.SendLeaves(p, nil)
		useful := live || !p.Native && i < maxLedgers
		as.filterLeaves(p, nil, func(lv *leave) bool { return useful && now.Sub(lv.since) < leaveTTL })
	}
}
