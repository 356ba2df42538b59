package client

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// leaveWait is how long a client may still send after its GoAway.
	leaveWait = time.Second
	// closeWait is how long the server behind an agent has to answer a client's close frame.
	closeWait = 5 * time.Second
)

// handleGoAway notes that the client is about to leave. A page on WebTransport announces its end in this way, because its browser
// sends no close code, and may not end the connection at all. The page's other listeners may still send a final message.
func (c *client) handleGoAway(code wire.Code) {
	if code == wire.CodeGoingAway && c.leaveCode == 0 {
		c.leaveCode = code
		time.AfterFunc(leaveWait, c.finishLeaving)
	}
}

// finishLeaving ends the session as a Close frame of the client would.
func (c *client) finishLeaving() { c.closeWithLabel(c.leaveCode, "", labelClient) }

// ClosePasser is a Session that can pass a client's close frame to the server behind an agent.
type ClosePasser interface {
	// PassClose queues the frame's payload behind the client's messages, and reports whether it has. It does not block. Only the
	// client's reader may call it.
	PassClose(payload []byte) bool
}

// passClose handles a valid close frame. It reports whether the reply waits until the server has closed, so that the server's last
// messages come first.
func (t *agentWS) passClose(payload []byte) bool {
	c := t.c
	c.leaveCode = closeReplyCode(payload)
	t.awaitsClose.Store(true)
	session, ok := c.session.(ClosePasser)
	if !ok || !session.PassClose(payload) {
		return false
	}
	c.sessionNeedsFlush = true
	time.AfterFunc(closeWait, c.finishLeaving)
	return true
}
