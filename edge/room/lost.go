package room

// Lost tells the client that the backend has given up message seq. A client without an SDK can learn that only from a close code.
// The backend may repeat the notice, which the client gets once. Callers use Room.Update.
func (s *Session) Lost(b *Batch, seq uint64) {
	if first, _ := s.toBackend.InFlight(); seq < first || s.closeReason != nil {
		return
	}
	if s.usesSDK {
		s.out.Lost(seq, seq+1)
		b.Add(&s.output)
	}
	s.Acked(b, seq) // before the room is unlocked, because the client cannot resend the message any more
	if !s.usesSDK {
		s.closeUndelivered()
	}
}
