package client

import (
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// tokenExpiry tracks when the token of a native session expires. The client can extend the session by sending a new token.
type tokenExpiry struct {
	room         wire.RoomID
	expires      atomic.Int64 // Unix milliseconds, 0 for never
	warnedExpiry int64        // the expiry that the client was last warned about; owned by the sweep
	readerWaited atomic.Bool  // the reader was blocked since the last sweep
}

func newTokenExpiry(expires time.Time, room wire.RoomID) *tokenExpiry {
	t := &tokenExpiry{room: room}
	t.set(expires)
	return t
}

// refreshToken extends the session until the new token expires. The token must be valid for the session's app, user and
// room. Otherwise refreshToken closes the connection and returns false.
func (c *client) refreshToken(token []byte) bool {
	c.pc.LeaveLoop()
	expires, err := c.srv.admitter.VerifyRenewal(token, c.app, c.user, c.expiry.room)
	if err != nil {
		c.rejectToken(err)
		return false
	}
	c.expiry.set(expires)
	return true
}

func (t *tokenExpiry) set(expires time.Time) {
	if expires.IsZero() {
		t.expires.Store(0)
		return
	}
	t.expires.Store(expires.UnixMilli())
}

// checkExpiry warns the client when its token has less than a minute left, and closes the connection once the token has
// expired.
func (c *client) checkExpiry(now time.Time) {
	if c.expiry == nil {
		return
	}
	expires := c.expiry.expires.Load()
	left := expires - now.UnixMilli()
	waited := c.expiry.readerWaited.Swap(false)
	switch {
	case expires == 0: // the token never expires
	case left <= 0 && waited: // the client may have sent a new token that the reader has not reached
		c.Close(wire.CodeTryLater, "The token expired while the client's messages were waiting")
	case left <= 0:
		c.Close(wire.CodeTokenExpired, "")
	case left < time.Minute.Milliseconds() && c.expiry.warnedExpiry != expires:
		c.expiry.warnedExpiry = expires
		c.queueControl(wire.Frame{Type: wire.Token, Size: uint32((left + 999) / 1000)})
		c.Flush()
	}
}
