package client

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// leaveWait is how long a client may still send after its GoAway.
const leaveWait = time.Second

// handleGoAway notes that the client is about to leave. A page on WebTransport announces its end in this way, because its browser
// sends no close code, and may not end the connection at all. The page's other listeners may still send a final message.
func (c *client) handleGoAway(code wire.Code) {
	if code == wire.CodeGoingAway && !c.leaving {
		c.leaving = true
		time.AfterFunc(leaveWait, c.finishLeaving)
	}
}

// finishLeaving ends the session as a Close frame of the client would.
func (c *client) finishLeaving() { c.closeWithLabel(wire.CodeGoingAway, "", labelClient) }
