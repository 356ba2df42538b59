package bridge

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/wire"
)

// These notices confirm that a peer has handled the crash report of a tunnel. Both have the layout u64 backend | u32 gen.
const (
	noticeAskReceipt byte = 10 // follows the report on its link
	noticeReceipt    byte = 11

	receiptSize = 12
)

type receiptKey struct {
	from wire.LeaseID
	owner.TunnelID
}

// AwaitCrashReceipts waits until each peer has handled the announced report of a tunnel's end, or for the timeout.
func (b *Bridge) AwaitCrashReceipts(ctx context.Context, timeout time.Duration, id owner.TunnelID) {
	for _, node := range b.peers() {
		b.dueReceipts.Store(receiptKey{node, id}, nil)
		defer b.dueReceipts.Delete(receiptKey{node, id})
		b.Notify(node, id.Backend, encodeReceipt(noticeAskReceipt, id))
	}

	b.AwaitPeers(ctx, timeout, func(node wire.LeaseID) bool {
		_, isDue := b.dueReceipts.Load(receiptKey{node, id})
		return isDue
	})
}

func encodeReceipt(kind byte, id owner.TunnelID) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64([]byte{kind}, uint64(id.Backend)), uint32(id.Gen))
}

// handleReceipt returns false if the notice is of another kind, or is malformed.
func (b *Bridge) handleReceipt(from wire.LeaseID, kind byte, body []byte) bool {
	if len(body) != receiptSize {
		return false
	}

	id := owner.TunnelID{Backend: wire.BackendID(binary.BigEndian.Uint64(body)), Gen: wire.Gen(binary.BigEndian.Uint32(body[8:]))}
	switch kind {
	case noticeAskReceipt:
		b.Notify(from, id.Backend, encodeReceipt(noticeReceipt, id))
	case noticeReceipt:
		b.dueReceipts.Delete(receiptKey{from, id})
		b.peersChanged.Broadcast()
	default:
		return false
	}
	return true
}
