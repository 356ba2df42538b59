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
	if code == wire.CodeGoingAway && !c.leaving {
		c.leaving = true
		time.AfterFunc(leaveWait, c.finishLeaving)
	}
}

// ClosePasser is a Session that can leave the reply to a close frame to the server behind an agent.
type ClosePasser interface {
	// PassClose queues a close frame's payload behind the client's messages, and reports whether it has. It does not block.
	PassClose(payload []byte) bool
}

// passClose reports whether the server will answer the client's close frame. Its replies to the last messages then come first.
func (t *agentWS) passClose(payload []byte) bool {
	c := t.c
	if session, ok := c.session.(ClosePasser); ok && t.closedByClient() && session.PassClose(payload) {
		c.leaving, c.sessionNeedsFlush = true, true
		time.AfterFunc(closeWait, c.finishLeaving)
	}
	return c.leaving
}

// closedByClient reports whether the first close frame was a valid one from the client.
func (t *agentWS) closedByClient() bool {
	exact := t.exactClose.Load()
	return exact != nil && exact.label == labelClient
}

// finishLeaving ends the session with the code of the client's close frame, or as one with CodeGoingAway would.
func (c *client) finishLeaving() {
	code := wire.CodeGoingAway
	if t, ok := c.transport.(*agentWS); ok {
		if code = t.exactClose.Load().code; code == wire.CodeNoStatus {
			code = wire.CodeNormal
		}
	}
	c.closeWithLabel(code, "", labelClient)
}
