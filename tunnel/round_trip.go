package tunnel

import "github.com/trunkline-edge/trunkline/wire"

// This file carries the frames RoundTrip and AckNow of wire.FeatureRoundTrips.

// RoundTripReceiver is a Handler or a FarHandler that takes these frames. They are dropped for any other.
type RoundTripReceiver interface {
	// RoundTrip is called with the time between a session's client and its node. The channel may have closed.
	RoundTrip(channel, micros uint32)
	// AckNow is called when a session's client waits for the acknowledgement of a message, which may not have arrived yet.
	AckNow(channel uint32, seq uint64)
}

// AllowRoundTrips lets Downlink.RoundTrip and Downlink.AckNow send their frames to the peer. Call it before the first Open.
func (n *Near) AllowRoundTrips() { n.sendsRoundTrips = true }

// RoundTrip uses the room's queue, so that the frame cannot overtake the session's Open.
func (r *muxRoom) RoundTrip(s *Session, micros uint32) {
	if r.m.sendsRoundTrips && micros != 0 {
		r.sendFrame(&wire.Frame{Type: wire.RoundTrip, Channel: s.Channel, Size: micros})
	}
}

func (r *muxRoom) AckNow(s *Session, seq uint64) {
	if r.m.sendsRoundTrips {
		r.sendFrame(&wire.Frame{Type: wire.AckNow, Channel: s.Channel, Seq: seq})
	}
}

func (r *legacyRoom) RoundTrip(*Session, uint32) {}
func (r *legacyRoom) AckNow(*Session, uint64)    {}

func handleRoundTrip(f *wire.Frame, h commonHandler) {
	switch receiver, ok := h.(RoundTripReceiver); {
	case !ok:
	case f.Type == wire.RoundTrip:
		receiver.RoundTrip(f.Channel, f.Size)
	default:
		receiver.AckNow(f.Channel, f.Seq)
	}
}
