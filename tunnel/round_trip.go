package tunnel

import "github.com/trunkline-edge/trunkline/wire"

// This file carries the frames RoundTrip and AckNow of wire.FeatureRoundTrips.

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
