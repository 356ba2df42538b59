package admin

import (
	"context"
	"net/http"
)

// OverdueRoom names a room whose alarm is due but that the cluster cannot load, and gives the reason.
type OverdueRoom struct {
	App    string `json:"appId"`
	Room   string `json:"room"`
	Name   string `json:"name,omitempty"` // like Room.Name
	Reason string `json:"reason"`
}

// OverdueList is the response to GET /v1/overdue. It lists rooms that fail to load for their alarm, with their total number and the
// nodes that did not respond.
type OverdueList struct {
	Rooms        []OverdueRoom `json:"rooms"`
	Total        int           `json:"total"`
	Unresponsive []string      `json:"unresponsive,omitempty"` // if the leader is among these nodes, the list is empty
}

// OverdueRooms lists up to limit rooms that fail to load for their alarm, with the reasons. An empty app selects all apps.
func (c *Client) OverdueRooms(ctx context.Context, app string, limit int) (l OverdueList, err error) {
	return l, c.do(ctx, http.MethodGet, "/v1/overdue", withLimit(appFilter(app), limit), nil, &l)
}

// CancelReminder stops the cluster from loading a room for its alarm. The alarm stays in the store, and fires when something else
// loads the room.
func (c *Client) CancelReminder(ctx context.Context, app, room string) (r Room, err error) {
	return r, c.do(ctx, http.MethodDelete, roomPath(room)+"/reminder", appFilter(app), nil, &r)
}
