package admin

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// RoomCrash names a room's handler that has recently crashed or blocked its backends, and says what the nodes have done about it and
// until when.
type RoomCrash struct {
	// Handler is the handler's name in the JavaScript SDK, such as "message" or "alarm". wire.Handler lists all handlers.
	Handler string `json:"handler"`
	// Action is what the nodes have done about the crashes: "message_dropped", "alarm_failed", "user_refused", "request_refused" or
	// "quarantined". It is "lifted" once a refusal has ended.
	Action string    `json:"action"`
	Time   time.Time `json:"time"` // of the last crash
	// RetryAt is when a refusal ends by itself. It is zero if nothing is refused.
	RetryAt time.Time `json:"retryAt,omitzero"`
	// Function is set if the backend has reported which function blocked it, such as "match.move".
	Function string `json:"function,omitempty"`
}

// RoomSuspect describes a room's handler that was running when a backend crashed, and has not finished since. The handler may be innocent.
type RoomSuspect struct {
	Handler string    `json:"handler"` // as in RoomCrash
	Time    time.Time `json:"time"`    // of the last crash of the room's backend
}

// RetryRoom ends a room's quarantine, and lets the room again accept the users and requests that were refused for crashing its backends.
func (c *Client) RetryRoom(ctx context.Context, app, room string) (crash RoomCrash, err error) {
	return crash, c.do(ctx, http.MethodPost, roomPath(room)+"/retry", appFilter(app), nil, &crash)
}

// RetriedRooms is the response to POST /v1/retry.
type RetriedRooms struct {
	Rooms []string `json:"rooms"` // the IDs of the rooms that were quarantined, or refused a user or a request
}

// RetryAllRooms is RetryRoom for all rooms of an app. It also shortens the wait of the calls that are suspected of crashes. app may be
// empty if the cluster has only one.
func (c *Client) RetryAllRooms(ctx context.Context, app string) (retried RetriedRooms, err error) {
	return retried, c.do(ctx, http.MethodPost, "/v1/retry", appFilter(app), nil, &retried)
}

// DropIfBlocked makes the rooms of a backend fail over now if its event loop is blocked. Otherwise the cluster waits for the backend's
// functionTimeout, so that the blocking call does not reach the next backend. A backend that is not blocked is unaffected.
func (c *Client) DropIfBlocked(ctx context.Context, backend uint64) error {
	return c.do(ctx, http.MethodPost, fmt.Sprintf("/v1/backends/%d/drop-if-blocked", backend), nil, nil, new(struct{}))
}
