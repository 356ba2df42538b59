package tunnel

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file carries the frame Stall of wire.FeatureStalls. It bypasses the rooms' queues, which may be the cause of the stall.

// StallSink is a Sink that takes Stall frames. They are dropped for any other.
type StallSink interface {
	// Stalled is called when a room stands still, when the reason changes, and with wire.NotWaiting when the room goes on.
	Stalled(room wire.RoomID, epoch wire.Epoch, reason wire.WaitReason, detail string)
}

// ReportStall queues a Stall frame. It does nothing if the node does not know the frame.
func (a *Attachment) ReportStall(room wire.RoomID, epoch wire.Epoch, reason wire.WaitReason, detail string) {
	if a.features&wire.FeatureStalls != 0 {
		a.sendControl(&wire.Frame{Type: wire.Stall, Room: room, Epoch: epoch, Size: uint32(reason), Payload: []byte(detail)})
	}
}

func handleStall(f *wire.Frame, sink Sink) {
	if receiver, ok := sink.(StallSink); ok {
		receiver.Stalled(f.Room, f.Epoch, wire.WaitReason(f.Size), string(f.Payload))
	}
}

// blockedAfter is how long the node's reader must have worked on one read to count as blocked.
const blockedAfter = time.Second

// IsBlocked reports whether the node has stopped reading a tunnel, because it cannot pass on what it has read. The backend's lease
// then runs out, and its Stall frames do not arrive.
func IsBlocked(t Tunnel) bool {
	m, ok := t.(interface{ Blocked() bool })
	return ok && m.Blocked()
}

// Blocked implements IsBlocked.
func (m *connMux) Blocked() bool {
	return m.c.handling.Load() && m.c.age()-time.Duration(m.c.lastRead.Load()) > blockedAfter
}
