package client

import (
	"fmt"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/wire"
)

// highestMessageLimit is the largest value of --max-message.
const highestMessageLimit = 15 << 20

// rejectMessage closes the connection after an invalid message. The reason for an oversized message names limit and its setting.
func (c *client) rejectMessage(code wire.Code, limit int) {
	if code != wire.CodeTooBig {
		c.Close(code, "")
		return
	}
	advice := "send smaller messages, or run 'trunkline apps set --max-message'"
	if c.hs != nil && c.user == "" {
		advice = "it is fixed before the login, so put less data in the token"
	} else if limit >= highestMessageLimit {
		advice = "send smaller messages, because --max-message can be no higher"
	}
	c.Close(code, fmt.Sprintf("Message exceeds the limit of %d bytes; %s", limit, advice))
}

// reject is like rejectMessage, for a WebSocket message. That of a native client holds frames, to which the app's limit applies.
func (s *webSocket) reject(code wire.Code, limit int) {
	if _, isNative := s.c.transport.(*native); isNative && code == wire.CodeTooBig {
		s.c.Close(code, fmt.Sprintf("WebSocket message exceeds the fixed limit of %d bytes; put fewer frames in each", limit))
		return
	}
	s.c.rejectMessage(code, limit)
}

// refuse closes the connection with a refusal of the admission.
func (c *client) refuse(why *Refusal) { c.Close(why.Code, why.Reason) }

func (c *client) rejectToken(err error) { c.refuse(entrance.RefuseToken(err)) }
