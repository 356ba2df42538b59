package admin

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// SessionList is the response to GET /v1/rooms/{room}/sessions. It has a room's sessions, oldest first, their total number, and the
// nodes that did not respond.
type SessionList struct {
	Sessions     []Session `json:"sessions"`
	Total        int       `json:"total"`                       // includes the sessions beyond the limit
	Unresponsive []string  `json:"unresponsiveNodes,omitempty"` // nodes whose sessions are missing
}

// Session describes a client's membership of a room: the room, the user, the node, the transport, the round trip and the time of the join.
type Session struct {
	App       string  `json:"appId"`
	Room      string  `json:"room"`
	RoomName  string  `json:"roomName,omitempty"` // empty if the client used the room's ID
	User      string  `json:"user"`
	Name      string  `json:"name,omitempty"` // the user's display name
	NodeID    string  `json:"nodeId"`
	Transport string  `json:"transport"` // such as "websocket", "webtransport", "quic", "tcp" or "udp"
	RTTMillis float64 `json:"rttMillis"` // round-trip time between the client and the node; 0 if not measured

	SessionID string    `json:"sessionId,omitempty"` // empty if the join was rejected
	JoinedAt  time.Time `json:"joinedAt,omitzero"`   // zero if the join was rejected
}

// ClosedSessions says how many sessions the nodes have closed, and which nodes did not respond. It is the response to a DELETE of
// /v1/rooms/{room}, /v1/rooms/{room}/sessions or /v1/rooms/{room}/sessions/{id}.
type ClosedSessions struct {
	Closed       int      `json:"closedSessions"`
	Unresponsive []string `json:"unresponsiveNodes,omitempty"` // nodes whose clients may still be connected
}

// DisconnectList is the response to GET /v1/disconnects. It has the recent disconnects and rejected joins, newest first, their total
// number, and the nodes that did not respond.
type DisconnectList struct {
	Disconnects  []Disconnect `json:"disconnects"`
	Total        int          `json:"total"`                       // includes the matching disconnects beyond the limit
	Unresponsive []string     `json:"unresponsiveNodes,omitempty"` // nodes whose disconnects are missing
}

// Disconnect describes a session that ended, or a rejected join, with the time, the close code and reason, whose fault it was, and
// advice. For a rejected join, the fields of Session may be empty.
type Disconnect struct {
	Time time.Time `json:"time"`
	Session
	Rejected bool   `json:"rejected"` // whether the connection ended before the client joined
	Code     uint16 `json:"code"`     // close code; 1006 if the connection ended without a code
	Reason   string `json:"reason"`
	Fault    string `json:"fault"`            // "none", "client", "network", "backend", "node" or "operator"
	Advice   string `json:"advice,omitempty"` // the next step for the app's developer
}

// Filter selects sessions or disconnects by app, room and user, and limits their number. Empty fields match everything.
type Filter struct {
	App   string // app ID
	Room  string // room name or ID
	User  string // user ID or display name
	Limit int    // maximum number of results; defaults to DefaultPage
}

func (f Filter) query() url.Values {
	query := appFilter(f.App)
	query.Set("room", f.Room)
	query.Set("user", f.User)
	return withLimit(query, f.Limit)
}

func roomPath(room string) string {
	if room == "." || room == ".." { // URL.JoinPath would resolve the segment and reach a different endpoint
		return "/v1/rooms/" + strings.Repeat("%2E", len(room))
	}
	return "/v1/rooms/" + url.PathEscape(room)
}

// Sessions lists the sessions of filter.Room on all nodes. filter.App is required only if several apps have the room.
func (c *Client) Sessions(ctx context.Context, filter Filter) (l SessionList, err error) {
	return l, c.do(ctx, http.MethodGet, roomPath(filter.Room)+"/sessions", filter.query(), nil, &l)
}

// DisconnectSession closes one session of a room with code 4404. The app is required only if several apps have the room.
func (c *Client) DisconnectSession(ctx context.Context, app, room, sessionID string) (s ClosedSessions, err error) {
	return s, c.do(ctx, http.MethodDelete, roomPath(room)+"/sessions/"+url.PathEscape(sessionID), appFilter(app), nil, &s)
}

// DisconnectAll closes all sessions of a room like [Client.CloseRoom], but a process that an agent runs for the room keeps running.
func (c *Client) DisconnectAll(ctx context.Context, app, room string) (s ClosedSessions, err error) {
	return s, c.do(ctx, http.MethodDelete, roomPath(room)+"/sessions", appFilter(app), nil, &s)
}

// CloseRoom closes all sessions of a room with code 4405, and stops its process if an agent runs one for it. The app is required only
// if several apps have the room.
func (c *Client) CloseRoom(ctx context.Context, app, room string) (s ClosedSessions, err error) {
	return s, c.do(ctx, http.MethodDelete, roomPath(room), appFilter(app), nil, &s)
}

// Disconnects lists the recent disconnects and rejected joins that match the filter, from all nodes and newest first.
func (c *Client) Disconnects(ctx context.Context, filter Filter) (l DisconnectList, err error) {
	return l, c.do(ctx, http.MethodGet, "/v1/disconnects", filter.query(), nil, &l)
}
