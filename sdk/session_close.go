package sdk

import "github.com/trunkline-edge/trunkline/wire"

// delayedClose postpones a call of Session.Close in Handlers.Error until the failed message is acknowledged. Otherwise its sender would
// take for lost what the room has counted as handled. Room.mu guards it.
type delayedClose struct {
	holding bool
	close   *CloseError // set while a close waits. The session's further messages are dropped
}

func (s *Session) holdClose() {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	s.held.holding = true
}

// take reports whether a close must wait. The caller holds Room.mu.
func (h *delayedClose) take(code wire.Code, reason string) bool {
	if h.holding && h.close == nil {
		h.close = &CloseError{Code: code, Reason: reason}
	}
	return h.close != nil
}

// closeAfterAck carries out a held close, if there is one. It runs on the room's worker after the failed message.
func (s *Session) closeAfterAck() {
	r := s.room
	r.mu.Lock()
	s.held.holding = false
	held := s.held.close
	r.mu.Unlock()
	if held == nil {
		return
	}
	r.sendAcks()
	r.commits.Hurry()
	r.commits.After(func(bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		s.held.close = nil
		_ = s.closeLocked(held.Code, held.Reason) // if the tunnel is down, the session goes on as after any failed Close
	})
}
