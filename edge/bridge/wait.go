package bridge

import (
	"encoding/binary"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file passes a backend's reason to wait from its owner node to the nodes of its clients. The notice is
//
//	wait  u8 4 | u64 backend | u32 reason

const noticeWait byte = 4

const (
	waitSize = 13
	// waitLevel is the feature level from which all nodes know the notice.
	waitLevel = 3
	// waitTTL ends a wait whose last notice was lost. The owner node repeats the notice several times per second.
	waitTTL = 3 * time.Second
)

// announcedWait is the content of the latest "wait" notice for a flow.
type announcedWait struct {
	reason wire.WaitReason
	at     time.Time
}

// AnnounceWait tells the peers with a flow to a backend of this node why its rooms wait.
func (b *Bridge) AnnounceWait(id wire.BackendID, reason wire.WaitReason) {
	if b.env.Table.Level() < waitLevel {
		return
	}
	for _, in := range b.Inbound() {
		if in.target.Backend == id && b.IsPeer(in.node) {
			b.Notify(in.node, id, appendWait(nil, id, reason))
		}
	}
}

// handleWait reports whether the notice is a "wait" notice.
func (b *Bridge) handleWait(from wire.LeaseID, notice []byte) bool {
	id, reason, ok := decodeWait(notice)
	if out := b.Find(id); ok && out != nil && out.node == from {
		if previous := out.wait.Swap(&announcedWait{reason, time.Now()}); previous == nil || previous.reason != reason {
			out.updateRooms()
		}
	}
	return ok
}

func (out *Outbound) expireWait() {
	out.expireStalls()
	if w := out.wait.Load(); w != nil && time.Since(w.at) > waitTTL && out.wait.CompareAndSwap(w, nil) {
		out.updateRooms()
	}
}

// WaitReason implements room.Path.
func (p *path) WaitReason() wire.WaitReason {
	switch w := p.out.wait.Load(); {
	case !p.out.flow.Connected() && p.out.awaitLink():
		return wire.WaitNoLink
	case w != nil && w.reason != wire.NotWaiting:
		return w.reason
	case p.draining:
		return wire.WaitMoving
	}
	return p.out.stalls.Get(p.room.ID, p.row.Epoch).Reason
}

// awaitLink makes Resumed update the flow's rooms. It reports whether the link is still disconnected.
func (out *Outbound) awaitLink() bool {
	out.hasBlockedClients.Store(true)
	return !out.flow.Connected() // check again, because Resumed may have run before the flag was set
}

func appendWait(b []byte, id wire.BackendID, reason wire.WaitReason) []byte {
	b = binary.BigEndian.AppendUint64(append(b, noticeWait), uint64(id))
	return binary.BigEndian.AppendUint32(b, uint32(reason))
}

func decodeWait(b []byte) (id wire.BackendID, reason wire.WaitReason, ok bool) {
	if len(b) != waitSize || b[0] != noticeWait {
		return 0, 0, false
	}
	return wire.BackendID(binary.BigEndian.Uint64(b[1:])), wire.WaitReason(binary.BigEndian.Uint32(b[9:])), true
}
