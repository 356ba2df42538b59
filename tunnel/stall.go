package tunnel

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file carries the frame Stall of wire.FeatureStalls. It bypasses the rooms' queues, which may be the cause of the stall.

// ReportStall queues a Stall frame. It does nothing if the node does not know the frame.
func (a *Attachment) ReportStall(room wire.RoomID, epoch wire.Epoch, reason wire.WaitReason, detail string) {
	if a.features&wire.FeatureStalls != 0 {
		a.sendControl(&wire.Frame{Type: wire.Stall, Room: room, Epoch: epoch, Size: uint32(reason), Payload: []byte(detail)})
	}
}

// blockedAfter is how long the node's reader must have worked on one read to count as blocked.
const blockedAfter = time.Second

func (m *connMux) IsBlocked() bool {
	return m.c.handling.Load() && m.c.age()-time.Duration(m.c.lastRead.Load()) > blockedAfter
}
