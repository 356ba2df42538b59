package bridge

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/link"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// Nodes exchange two kinds of notices about legacy backends, which track users instead of sessions.
//
// When a legacy backend attaches to a new node, every peer reopens its sessions on that node and then sends "synced". Until
// then the new owner node cannot know whether a user has left. A "leaves" notice lists users who have left, in case the
// backend missed their UNSUBSCRIBE.
//
// A notice starts with its kind. Integers are big-endian.
//
//	synced  u8 1 | u64 backend | u32 gen
//	leaves  u8 2 | u64 backend | repeated: u64 room, u16 length, user
const (
	noticeSynced byte = iota + 1
	noticeLeaves

	syncedSize      = 13
	leavesHeader    = 9
	leaveHeader     = 10
	maxNoticeUser   = link.MaxNotice - leavesHeader - leaveHeader
	maxSyncNotices  = 100_000
	maxEarlyNotices = 10_000

	// syncTimeout is how long a new owner node waits for the "synced" notices of its peers.
	syncTimeout = 5 * time.Second
)

type syncKey struct {
	node wire.LeaseID
	owner.Attachment
}

// SendSynced tells a legacy backend's owner node that this node has reopened its sessions after the backend reconnected.
func (b *Bridge) SendSynced(entry *placement.Backend) {
	if entry.Native || entry.Gen == 1 || !b.IsPeer(entry.Node) {
		return
	}
	if out := b.Find(entry.ID); out != nil {
		if !out.isOpenTo(entry.Node) {
			return // SendSynced runs again once the flow is replaced
		}
		out.near.Flush()
	}
	b.notify(entry.Node, entry.ID, appendSynced(nil, owner.Attachment{Backend: entry.ID, Gen: entry.Gen}))
}

// AwaitSessions implements owner.Remote.
func (b *Bridge) AwaitSessions(ctx context.Context, to owner.Attachment) {
	missing := func(node wire.LeaseID) bool {
		_, synced := b.synced.Get(syncKey{node, to})
		return !synced
	}
	complete := waitUntil(ctx, syncTimeout, b.peersChanged, func() bool { return !slices.ContainsFunc(b.peers(), missing) })
	if t := b.owner.Tunnel(to.Backend); !complete && t != nil && t.Attachment == to {
		b.env.Stats.SyncsTimedOut.Add(1)
	}
}

// SendLeaves implements owner.Remote.
func (b *Bridge) SendLeaves(entry *placement.Backend, sessions []tunnel.Session) {
	for !entry.Native && len(sessions) > 0 {
		var notice []byte
		notice, sessions = appendLeaves(nil, entry.ID, sessions)
		b.notify(entry.Node, entry.ID, notice)
	}
	if len(sessions) == 0 {
		return
	}
	if out := b.Connect(entry.ID); out != nil {
		for _, s := range sessions {
			out.mu.Lock() // keeps leaveIfUnused from ending the downlink between OPEN and CLOSE
			owner.SendNativeLeave(out.near, entry.Gen, out.channels.Add(nil), &s)
			out.pendingReleases[s.Room] = s.Epoch
			out.mu.Unlock()
		}
		out.near.Flush()
	}
}

func (b *Bridge) notify(to wire.LeaseID, backend wire.BackendID, notice []byte) {
	if err := b.Links.Notify(to, backend, notice); err != nil {
		b.env.Log.Debug("sending a notice failed", "node", uint64(to), "backend", uint64(backend), "err", err)
	}
}

// HandleNotice handles a notice from a peer without blocking.
func (b *Bridge) HandleNotice(from wire.LeaseID, notice []byte) {
	if to, ok := decodeSynced(notice); ok {
		b.synced.Add(syncKey{from, to}, struct{}{}, 2*syncTimeout)
		b.signalPeersChanged()
		return
	}
	if app, backend, report, ok := decodeInFlight(notice); ok {
		b.rooms.Crashes.Add(app, backend, report)
		return
	}
	id, sessions, ok := decodeLeaves(notice)
	if ok && b.importLeaves(id, sessions) {
		return
	}
	if !ok || b.earlyNotices.Load() >= maxEarlyNotices {
		b.env.Stats.NoticesRejected.Add(1)
		return
	}
	b.earlyNotices.Add(1)
	b.env.Go(func(ctx context.Context) {
		defer b.earlyNotices.Add(-1)
		waitUntil(ctx, syncTimeout, b.env.Table.Changed, func() bool { return b.importLeaves(id, sessions) })
	})
}

// importLeaves records the ended sessions that a peer reported. It returns false if the backend is not in this node's table
// yet.
func (b *Bridge) importLeaves(id wire.BackendID, sessions []tunnel.Session) bool {
	entry, known := b.env.Table.Backend(id)
	if known && !entry.Native {
		for i := range sessions {
			b.owner.Accounts.ImportLeave(owner.ProcessOf(&entry), &sessions[i])
		}
		b.env.BackendChanged(entry.App, id) // makes the router send the leave notifications to the backend
	}
	return known
}

func appendSynced(b []byte, to owner.Attachment) []byte {
	b = binary.BigEndian.AppendUint64(append(b, noticeSynced), uint64(to.Backend))
	return binary.BigEndian.AppendUint32(b, uint32(to.Gen))
}

func decodeSynced(b []byte) (to owner.Attachment, ok bool) {
	if len(b) != syncedSize || b[0] != noticeSynced {
		return to, false
	}
	to.Backend = wire.BackendID(binary.BigEndian.Uint64(b[1:]))
	to.Gen = wire.Gen(binary.BigEndian.Uint32(b[9:]))
	return to, true
}

// appendLeaves appends a "leaves" notice of at most link.MaxNotice bytes to b. rest holds the sessions that did not fit.
func appendLeaves(b []byte, backend wire.BackendID, sessions []tunnel.Session) (notice []byte, rest []tunnel.Session) {
	b = binary.BigEndian.AppendUint64(append(b, noticeLeaves), uint64(backend))
	for i, s := range sessions {
		if len(s.User) > maxNoticeUser {
			continue // no valid user ID is this long
		}
		if len(b)+leaveHeader+len(s.User) > link.MaxNotice {
			return b, sessions[i:]
		}
		b = binary.BigEndian.AppendUint64(b, uint64(s.Room))
		b = binary.BigEndian.AppendUint16(b, uint16(len(s.User)))
		b = append(b, s.User...)
	}
	return b, nil
}

func decodeLeaves(b []byte) (backend wire.BackendID, sessions []tunnel.Session, ok bool) {
	if len(b) < leavesHeader || len(b) > link.MaxNotice || b[0] != noticeLeaves {
		return 0, nil, false
	}
	backend = wire.BackendID(binary.BigEndian.Uint64(b[1:]))
	for b = b[leavesHeader:]; len(b) >= leaveHeader; {
		end := leaveHeader + int(binary.BigEndian.Uint16(b[8:]))
		if len(b) < end {
			break
		}
		sessions = append(sessions, tunnel.Session{Room: wire.RoomID(binary.BigEndian.Uint64(b)), User: string(b[leaveHeader:end])})
		b = b[end:]
	}
	return backend, sessions, len(b) == 0
}
