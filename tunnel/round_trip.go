package tunnel

import "github.com/trunkline-edge/trunkline/wire"

// This file carries the frame RoundTrip of wire.FeatureRoundTrips.

// RoundTripReceiver is a Handler or a FarHandler that takes RoundTrip frames. They are dropped for any other.
type RoundTripReceiver interface {
	// RoundTrip is called with the time between a session's client and its node. The channel may have closed.
	RoundTrip(channel, micros uint32)
}

// AllowRoundTrips lets Downlink.RoundTrip send its frame to the peer. Call it before the first Open.
func (n *Near) AllowRoundTrips() { n.sendsRoundTrips = true }

// RoundTrip uses the room's queue, so that the frame cannot overtake the session's Open.
func (r *muxRoom) RoundTrip(s *Session, micros uint32) {
	if r.m.sendsRoundTrips && micros != 0 {
		r.sendFrame(&wire.Frame{Type: wire.RoundTrip, Channel: s.Channel, Size: micros})
	}
}

func (r *legacyRoom) RoundTrip(*Session, uint32) {}

func handleRoundTrip(f *wire.Frame, h commonHandler) {
	if receiver, ok := h.(RoundTripReceiver); ok {
		receiver.RoundTrip(f.Channel, f.Size)
	}
}
