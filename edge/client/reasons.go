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

// rejectMessage closes the connection after an invalid message. The reason for an oversized message names the app's limit.
func (c *client) rejectMessage(code wire.Code) {
	reason := ""
	if code == wire.CodeTooBig && c.user == "" { // only the token can make a first message that large
		reason = string(errTokenSize)
	} else if code == wire.CodeTooBig {
		reason = fmt.Sprintf("Message exceeds the limit of %d bytes; send smaller messages, or run 'trunkline apps set --max-message'", c.maxMessage)
	}
	c.Close(code, reason)
}
