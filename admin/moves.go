package admin

import (
	"context"
	"net/http"
)

// MoveRequest is the body of POST /v1/rooms/{room}/move. It says to and from which backend the room moves and why, whether it may lose
// its state, and whether the move is a trial.
type MoveRequest struct {
	To    string `json:"to,omitempty"`    // ID or name of the target backend; by default the node chooses
	From  uint64 `json:"from,omitempty"`  // if set, the room moves only if this backend has it
	Cause string `json:"cause,omitempty"` // "move" (the default), "drain" or "rebalance"
	// DiscardState allows the move even if the room's backend has no save handler or fails to save, or if the target has another store.
	DiscardState bool `json:"discardState,omitempty"`
	// Trial lets the room move to a backend that is draining. If that backend refuses the room, the room returns to its previous
	// backend, and its clients stay connected.
	Trial bool `json:"trial,omitempty"`
}

// Move describes a completed move of a room: the room, its old and new backend, and how long the move took.
type Move struct {
	App      string  `json:"appId"`
	Room     string  `json:"room"`
	RoomName string  `json:"roomName,omitempty"` // like Room.Name
	From     uint64  `json:"from"`
	FromName string  `json:"fromName"`
	To       uint64  `json:"to"`
	ToName   string  `json:"toName"`
	Millis   float64 `json:"durationMillis"` // includes the time that the target needs to load the room
}

// DrainRequest is the body of POST /v1/drain. It names a backend that should get no new rooms, or with Cancel should get them again.
type DrainRequest struct {
	Backend string `json:"backend"`          // ID or name
	Cancel  bool   `json:"cancel,omitempty"` // lets the backend get new rooms again
	DryRun  bool   `json:"dryRun,omitempty"` // checks the request and changes nothing
}

// MoveRoom moves a room to another backend, and waits until that backend has loaded it. The app is required only if several apps
// have the room.
func (c *Client) MoveRoom(ctx context.Context, app, room string, req MoveRequest) (m Move, err error) {
	return m, c.do(ctx, http.MethodPost, roomPath(room)+"/move", appFilter(app), req, &m)
}

// Drain stops the placement of new rooms on a backend, or resumes it with req.Cancel, and returns the backend. It moves no room. The app
// is required only if several apps have a backend of that name.
func (c *Client) Drain(ctx context.Context, app string, req DrainRequest) (b Backend, err error) {
	return b, c.do(ctx, http.MethodPost, "/v1/drain", appFilter(app), req, &b)
}
