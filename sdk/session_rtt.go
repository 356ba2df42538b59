package sdk

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// RTT returns the current round-trip time between the client and its node. It follows a change within a few seconds while the
// session has messages. Until the node has measured it, and at a node of an older release, it equals Info().RTT.
func (s *Session) RTT() time.Duration {
	if micros := s.roundTrip.Load(); micros != 0 {
		return time.Duration(micros) * time.Microsecond
	}
	return s.Info().RTT
}

// RoundTrip records a session's round trip or its client's silence, unless the client has changed to another connection.
func (att *attachment) RoundTrip(channel, micros uint32) {
	in := att.inputs[channel]
	if in == nil || !in.session.usesChannel(att, channel) {
		return
	}
	s, silent := in.session, micros == wire.RoundTripSilent
	if !silent {
		s.roundTrip.Store(micros)
	}
	if silent != in.silent {
		in.silent = silent
		att.enqueue(s.room, event{kind: evTask, do: func() { s.handleSilence(att, channel, silent) }}, nil)
	}
}

func (s *Session) usesChannel(att *attachment, channel uint32) bool {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	return s.att == att && s.channel == channel
}
