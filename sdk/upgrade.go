package sdk

import (
	"net/http"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// Request returns the upgrade request of a plain WebSocket client at /room/ or at the app's own host. It returns nil for
// other clients. Each call returns a new copy, without a body.
func (s *Session) Request() *http.Request {
	var body wire.JoinBody
	var head wire.RequestHead
	s.room.mu.Lock()
	_ = body.Decode(s.joinBody) // already validated by the tunnel
	s.room.mu.Unlock()
	if len(body.Request) == 0 || head.Decode(body.Request) != nil {
		return nil
	}
	return newHTTPRequest(s.room.ctx, &head, string(body.Addr))
}

// acceptUpgrade completes a new session's upgrade, with the first subprotocol that the client offers.
func (s *Session) acceptUpgrade() {
	req := s.Request()
	if req == nil || s.resumed || s.room.b.cfg.ManualUpgrade {
		return
	}
	head := wire.ResponseHead{Status: http.StatusSwitchingProtocols}
	if first, _, _ := strings.Cut(req.Header.Get("Sec-WebSocket-Protocol"), ","); first != "" {
		head.Headers = wire.AppendHeader(nil, "Sec-WebSocket-Protocol", strings.TrimSpace(first))
	}
	if head.Check() != nil { // a subprotocol of 20 KiB
		head.Headers = nil
	}
	_ = s.room.send(s, 0, false, func() { // fails only if the session has ended
		if s.sent.last == 0 { // Join runs again if the tunnel has closed during the first call
			s.sendReliable(head.Append(nil))
		}
	})
}
