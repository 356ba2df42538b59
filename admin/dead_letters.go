package admin

import (
	"context"
	"net/http"
	"time"
)

// DeadLetters describes the failed posts that a room keeps because no handler has taken them.
type DeadLetters struct {
	Count int          `json:"count"`
	List  []DeadLetter `json:"list"` // the oldest 20
}

// DeadLetter is one failed post.
type DeadLetter struct {
	Number uint64    `json:"number"`
	Time   time.Time `json:"time"`   // when the room made the post
	Target string    `json:"target"` // a name or an ID
	Reason string    `json:"reason"` // "refused", "failed", or "unreachable" if the target may have applied the post
	Detail string    `json:"detail"` // it may be the game's own text
	Data   []byte    `json:"data"`   // the first 256 bytes
}

// DeadLetterRequest is the body of POST /v1/rooms/{room}/dead-letters. The zero value only lists the room's dead letters.
type DeadLetterRequest struct {
	Action string `json:"action,omitempty"` // "resend" or "discard", which needs either Number or All
	Number uint64 `json:"number,omitempty"`
	All    bool   `json:"all,omitempty"`
}

// DeadLetters loads a room, applies the request's action, and returns the dead letters that the room then has.
func (c *Client) DeadLetters(ctx context.Context, app, room string, req DeadLetterRequest) (d DeadLetters, err error) {
	return d, c.do(ctx, http.MethodPost, roomPath(room)+"/dead-letters", appFilter(app), req, &d)
}
