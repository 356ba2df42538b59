package bridge

import "github.com/trunkline-edge/trunkline/edge/room"

// lostLevel is the feature level from which all nodes accept the frame Lost on a flow.
const lostLevel = 4

// Lost implements owner.Client.
func (s *remoteSession) Lost(b *room.Batch, seq uint64) {
	if in := s.parent.in; in.env.Table.Level() >= lostLevel {
		s.parent.uplink.Lost(s.channel, seq)
		b.Add(&in.output)
	}
}

// Lost implements tunnel.LostSink.
func (out *Outbound) Lost(number uint32, seq uint64) {
	out.updateSession(number, func(s *room.Session) { s.Lost(&out.batch, seq) })
}
