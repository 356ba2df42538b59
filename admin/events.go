package admin

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// These are the values of Event.Kind, which says what has happened to a session, room, backend or process. A session's events have a User.
const (
	EventJoined       = "joined"
	EventRefused      = "refused"
	EventHeld         = "held"         // the room's backend has stopped serving the session, and the client stays connected
	EventMoved        = "moved"        // another backend serves the held session
	EventContinued    = "continued"    // the same backend serves the held session again
	EventUnserved     = "unserved"     // the held session's connection has ended before a backend served it again
	EventResumed      = "resumed"      // the client has a new connection for its session, possibly to another node
	EventRTTChanged   = "rtt-changed"  // the round trip has changed by half, and by at least 20 ms
	EventDisconnected = "disconnected" // the connection has ended, and the SDK client may resume its session
	EventLeft         = "left"         // the connection and the session have ended

	// EventLimited is the kind of the one event that stands for the rest of a minute's events, if one user, room or backend has too many.
	EventLimited = "limited"

	EventRoomAssigned    = "room-assigned"   // the room has a new epoch on Backend
	EventRoomUnassigned  = "room-unassigned" // the room has left Backend
	EventBackendAttached = "backend-attached"
	EventBackendEnded    = "backend-ended"

	// These kinds of event describe the process that an agent runs for a room.
	EventProcessStarted     = "process-started"      // the process is ready; Reason is like "PID 4711"
	EventProcessEnded       = "process-ended"        // without a failure; Reason is a ProcessEnd.Cause
	EventProcessStartFailed = "process-start-failed" // Reason is like "exit status 7"
	EventProcessCrashed     = "process-crashed"      // the process failed after it was ready; Reason is like "exit status 7"
)

// EventKinds returns the values of Event.Kind.
func EventKinds() []string {
	return []string{
		EventJoined, EventRefused, EventHeld, EventMoved, EventContinued, EventUnserved, EventResumed, EventRTTChanged,
		EventDisconnected, EventLeft,
		EventRoomAssigned, EventRoomUnassigned, EventBackendAttached, EventBackendEnded, EventLimited,
		EventProcessStarted, EventProcessEnded, EventProcessStartFailed, EventProcessCrashed,
	}
}

// Event is one entry of the event log. It says when and how a session, a room, a room's process or a backend has changed, with the
// user, node, cause and measurements that apply. It contains no game data and no address.
type Event struct {
	Time time.Time `json:"time"`
	Kind string    `json:"kind"`
	App  string    `json:"appId"`
	Text string    `json:"text"` // the event as a sentence, without the user

	User      string `json:"user,omitempty"`
	Name      string `json:"name,omitempty"`      // the user's display name
	SessionID string `json:"sessionId,omitempty"` // identifies one connection, as in Session
	Client    string `json:"client,omitempty"`    // the same for all connections of an SDK client
	Transport string `json:"transport,omitempty"`

	Room     string `json:"room,omitempty"`
	RoomName string `json:"roomName,omitempty"`        // empty unless a node has seen a caller use it
	Epoch    uint64 `json:"epoch,omitempty,string"`    // a string, because JavaScript would round the number
	Backend  string `json:"backend,omitempty"`         // the backend's name; for EventMoved, the new backend
	Previous string `json:"previousBackend,omitempty"` // for EventMoved and EventUnserved, the backend before the hold
	Cause    Cause  `json:"cause,omitempty"`           // why the room has left its backend, or why the backend has ended

	NodeID string `json:"nodeId,omitempty"` // the client's node, or else the backend's owner node
	Region string `json:"region,omitempty"`

	Code   uint64 `json:"code,omitempty"`   // Code, Reason and Fault are as in Disconnect
	Reason string `json:"reason,omitempty"` // with CauseHandlerFailed, the handler's name; see also EventProcessStarted
	Fault  string `json:"fault,omitempty"`

	RTTMillis    float64 `json:"rttMillis,omitempty"`
	LossPercent  float64 `json:"lossPercent,omitempty"`  // since the connection began
	JoinMillis   float64 `json:"joinMillis,omitempty"`   // the time that the join took
	WaitedMillis float64 `json:"waitedMillis,omitempty"` // the session's hold; for EventRoomUnassigned, the time since the backend ended
}

// EventList is the response to GET /v1/events. It has one page of events and the cursor for the next page, and says which events may
// be missing because of sampling, deletion or silent nodes.
type EventList struct {
	Events []Event `json:"events"` // oldest first
	// More reports whether further events match beyond the limit. They are newer than Events if the query has a cursor, and otherwise older.
	More    bool         `json:"more"`
	Cursor  string       `json:"cursor"` // the value of EventQuery.After for the events that follow
	Missing []MissingDay `json:"missing"`
	// KeptSince is the time from which the node still has events. It is set only if the node has deleted events of the range, because of
	// their age or of --usage-size.
	KeptSince time.Time `json:"keptSince,omitzero"`
	Silent    []Silence `json:"silent"`
}

// MissingDay describes a day on which an app's events have exceeded their budget. For that day, the log has kept only the events of a
// sample of the users or rooms.
type MissingDay struct {
	App          string    `json:"appId"`
	Day          time.Time `json:"day"`
	KeptOneOf    int       `json:"keptOneOf"`    // the log has kept the events of one in this many users, each user's completely
	MissingUsers int       `json:"missingUsers"` // an estimate
	UserMissing  bool      `json:"userMissing"`  // whether EventQuery.User is among the missing users, provided that it is an ID

	RoomsKeptOneOf int `json:"roomsKeptOneOf"` // like KeptOneOf, for the events of rooms, which have their own budget
}

// CursorStart is the value of EventQuery.After that selects the oldest events of a range.
const CursorStart = "start"

// EventQuery holds the parameters of GET /v1/events: filters by app, user, room, backend, kind and time, a cursor and a limit. Empty
// filters match everything.
type EventQuery struct {
	App      string
	User     string    // user ID, or display name in any case
	Room     string    // room name or ID
	Backend  string    // backend name; matches Event.Backend and Event.Previous
	Kinds    []string  // ?kind=, separated by commas
	From, To time.Time // RFC 3339; default: the last 24 hours
	// UserPrefix also selects the users whose ID or display name begins with User.
	UserPrefix bool
	// After is the position after which the response begins: CursorStart, or the cursor of an earlier response to the same query, from
	// any node. Without it, the response has the newest events.
	After string
	Limit int // defaults to DefaultPage; with After, a response may exceed it by a few hundred events
}

// Values returns the query as URL parameters, and omits its empty fields.
func (q EventQuery) Values() url.Values {
	values := rangeValues(q.From, q.To, map[string]string{
		"app": q.App, "user": q.User, "room": q.Room, "backend": q.Backend, "kind": strings.Join(q.Kinds, ","), "after": q.After,
	})
	if q.UserPrefix {
		values.Set("userPrefix", "true")
	}
	return withLimit(values, q.Limit)
}

// Events returns one page of the whole cluster's logged events that match q.
func (c *Client) Events(ctx context.Context, q EventQuery) (l EventList, err error) {
	return l, c.do(ctx, http.MethodGet, "/v1/events", q.Values(), nil, &l)
}
