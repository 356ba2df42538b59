package room

import "github.com/trunkline-edge/trunkline/edge/client"

// QueueDatagram is like Datagram, but returns the connection to flush. It returns nil if it dropped the message.
func (s *Session) QueueDatagram(payload []byte) client.Flusher {
	s.room.Lock()
	defer s.room.Unlock()
	if s.agent != nil && s.agentMode() != 0 { // any other backend would mistake a control message for the client's
		return nil
	}
	return s.room.SendUnreliable(s.channel, payload)
}
