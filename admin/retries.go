package admin

import (
	"context"
	"net/http"
	"time"
)

// RoomRetries is what a room says about its failed posts and its failed alarm, or the reason why the room has not answered.
type RoomRetries struct {
	Posts []StuckPosts `json:"posts"`           // at most 20 targets
	Alarm *FailedAlarm `json:"alarm,omitempty"` // nil unless the handler of the room's alarm has failed
	// DeadLetters is nil unless the room has some.
	DeadLetters *DeadLetters `json:"deadLetters,omitempty"`
	// Error is why the room has not answered. The other fields are then empty.
	Error string `json:"error,omitempty"`
}

// StuckPosts describes a room's unsent posts to one target, which has not accepted the first of these posts: how many wait, since when,
// and why the last try has failed.
type StuckPosts struct {
	Target string    `json:"target"` // a name or an ID
	Count  int       `json:"count"`
	Since  time.Time `json:"since"` // when the room has made the first one
	Cause  string    `json:"cause"` // of the last failed try; it may be the game's own text
}

// FailedAlarm says how often and since when the handler of a room's alarm has failed. The alarm is tried again.
type FailedAlarm struct {
	Failures int       `json:"failures"`
	Since    time.Time `json:"since"` // the first failure
}

// GiveUpRequest is the body of POST /v1/rooms/{room}/give-up. It asks the room to stop retrying its first stuck post to a target room,
// or all of its posts to that target.
type GiveUpRequest struct {
	Target string `json:"target"`        // a name or an ID
	All    bool   `json:"all,omitempty"` // all posts to the target, instead of the first
}

// GivenUp is the response to POST /v1/rooms/{room}/give-up. It says how many posts the room has given up, and what it still retries.
type GivenUp struct {
	Count   int         `json:"count"`   // the posts that wait no longer. One whose try was under way may still have arrived
	Retries RoomRetries `json:"retries"` // what still waits
}

// ExplainRoomWithRetries is like ExplainRoom, and also asks the room for its stuck posts and its failed alarm (RoomExplanation.Retries).
// If the room is unloaded and has a pending retry, the call loads the room, which may take some seconds.
func (c *Client) ExplainRoomWithRetries(ctx context.Context, filter Filter) (e RoomExplanation, err error) {
	query := filter.query()
	query.Set("retries", "true")
	return e, c.do(ctx, http.MethodGet, roomPath(filter.Room)+"/why", query, nil, &e)
}

// GiveUpPosts makes a room stop trying its first stuck post to one target, or all of them with req.All. It returns how many were given
// up and what still waits, and may take 45 seconds.
func (c *Client) GiveUpPosts(ctx context.Context, app, room string, req GiveUpRequest) (g GivenUp, err error) {
	return g, c.do(ctx, http.MethodPost, roomPath(room)+"/give-up", appFilter(app), req, &g)
}
