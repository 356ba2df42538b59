package client

import (
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/wire"
)

// TokenError is an Authenticator's explanation of a rejected token. The server sends its text to the client as the close
// reason. The text of any other error stays hidden from the client.
type TokenError string

func (e TokenError) Error() string { return string(e) }

const (
	errOtherApp     TokenError = "The token is for another app; check the client's app ID, or get a token for this app"
	errOtherSession TokenError = "The new token is for another app, user or room; renew the token with the same claims"
)

func (c *client) rejectToken(err error) {
	if errors.Is(err, ErrKeysOutdated) {
		c.Close(wire.CodeTryLater, "")
		return
	}
	reason, _ := errors.AsType[TokenError](err)
	c.Close(wire.CodeBadToken, string(reason))
}

var errTokenSize = TokenError(fmt.Sprintf("The token exceeds the limit of %d bytes; put less data in it", wire.MaxToken))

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
