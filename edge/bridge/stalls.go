package bridge

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/link"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file passes the stalls of single rooms from their owner node to the nodes of their clients. The notice is
//
//	stalls  u8 6 | u64 backend | repeated: u64 room, u64 epoch, u32 reason
//
// It needs no feature level, because it changes nothing but what clients are told. An older node counts it as invalid, and drops it.

const noticeStalls byte = 6

const (
	stallsHeader = 9
	stallSize    = 20
)

// roomStall is one entry of the notice.
type roomStall struct {
	room   wire.RoomID
	epoch  wire.Epoch
	reason wire.WaitReason
}

// AnnounceStalls tells each peer which of its clients' rooms stand still, and which have gone on since the last call. One goroutine
// must call it several times within waitTTL.
func (b *Bridge) AnnounceStalls() {
	for _, in := range b.Inbound() {
		backend := in.target.Backend
		news := in.nextStalls(b.owner.Stalls(backend))
		if len(news) == 0 || !b.IsPeer(in.node) {
			continue
		}
		for part := range slices.Chunk(news, (link.MaxNotice-stallsHeader)/stallSize) {
			b.Notify(in.node, backend, appendStalls(nil, backend, part))
		}
	}
}

// nextStalls returns the entries for the flow's peer, given the stalls of all the backend's rooms.
func (in *Inbound) nextStalls(stalls map[wire.RoomID]room.Stall) (news []roomStall) {
	for _, old := range in.announcedStalls {
		if stalls[old.room].Epoch != old.epoch {
			news = append(news, roomStall{old.room, old.epoch, wire.NotWaiting})
		}
	}
	ends := len(news)
	in.mu.Lock()
	defer in.mu.Unlock()
	for id, stall := range stalls {
		if in.rooms[id] != nil {
			news = append(news, roomStall{id, stall.Epoch, stall.Reason})
		}
	}
	in.announcedStalls = news[ends:]
	return news
}

// handleStalls reports whether the notice is a "stalls" notice.
func (b *Bridge) handleStalls(from wire.LeaseID, notice []byte) bool {
	backend, entries, ok := decodeStalls(notice)
	if !ok {
		return false
	}
	out := b.Find(backend)
	if out == nil || out.node != from {
		return true
	}
	for _, e := range entries {
		if out.stalls.Set(e.room, room.Stall{Epoch: e.epoch, Reason: e.reason, At: time.Now()}) {
			out.updateRoom(e.room)
		}
	}
	return true
}

// expireStalls ends the stalls whose last notice was lost.
func (out *Outbound) expireStalls() {
	for _, id := range out.stalls.Expire(func(_ wire.RoomID, stall room.Stall) bool { return time.Since(stall.At) > waitTTL }) {
		out.updateRoom(id)
	}
}

func (out *Outbound) updateRoom(id wire.RoomID) {
	if p := out.path(id); p != nil {
		p.room.Update(nil)
	}
}

func appendStalls(b []byte, backend wire.BackendID, entries []roomStall) []byte {
	be := binary.BigEndian
	b = be.AppendUint64(append(b, noticeStalls), uint64(backend))
	for _, e := range entries {
		b = be.AppendUint64(b, uint64(e.room))
		b = be.AppendUint64(b, uint64(e.epoch))
		b = be.AppendUint32(b, uint32(e.reason))
	}
	return b
}

func decodeStalls(b []byte) (backend wire.BackendID, entries []roomStall, ok bool) {
	if len(b) < stallsHeader || b[0] != noticeStalls || (len(b)-stallsHeader)%stallSize != 0 {
		return 0, nil, false
	}
	be := binary.BigEndian
	for e := range slices.Chunk(b[stallsHeader:], stallSize) {
		entries = append(entries, roomStall{wire.RoomID(be.Uint64(e)), wire.Epoch(be.Uint64(e[8:])), wire.WaitReason(be.Uint32(e[16:]))})
	}
	return wire.BackendID(be.Uint64(b[1:])), entries, true
}
