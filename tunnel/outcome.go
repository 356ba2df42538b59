package tunnel

import "github.com/trunkline-edge/trunkline/wire"

// This file carries the frames of wire.FeatureOutcomes.

// SupportsOutcomes reports whether the node supports wire.FeatureOutcomes. Without it, Uplink.Lost ends the tunnel.
func (a *Attachment) SupportsOutcomes() bool { return a.features&wire.FeatureOutcomes != 0 }

// Lost is like Ack, and also tells the sender that message seq has had no effect.
func (u Uplink) Lost(channel uint32, seq uint64) {
	u.room.m.sendControl(&wire.Frame{Type: wire.Lost, Channel: channel, Index: seq, Seq: seq + 1})
}

func (t *native) CancelCreate(room wire.RoomID, epoch wire.Epoch) {
	if t.Features()&wire.FeatureOutcomes != 0 {
		t.sendControl(&wire.Frame{Type: wire.RoomRefuse, Room: room, Epoch: epoch, Code: wire.CodeTryLater})
		t.Flush()
	}
}

func handleLost(f *wire.Frame, sink SessionSink) {
	if f.Index == 0 { // between nodes, an acknowledgement of 0 has another meaning
		return
	}
	sink.Lost(f.Channel, f.Index)
	sink.Acked(f.Channel, f.Index)
}
