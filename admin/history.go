package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"
)

// RoomExplanation is the response to GET /v1/rooms/{room}/why. It has a room's state, its former backends and processes, what it is
// waiting for, its place and activity, and its sessions with their paths to the backend.
type RoomExplanation struct {
	Room Room `json:"room"` // its status is "removed" if the table has neither the room nor its reminder
	RoomHistory
	Waiting       *RoomWait     `json:"waiting,omitempty"`           // nil unless the room stands still
	Place         *RoomPlace    `json:"place,omitempty"`             // nil in a cluster with one region, unless the room is away from its home
	Activity      *RoomActivity `json:"activity,omitempty"`          // nil unless an SDK backend has the room and has answered in time
	Retries       *RoomRetries  `json:"retries,omitempty"`           // nil unless they were asked for, and the room may have some
	Processes     []RoomProcess `json:"processes,omitempty"`         // the last ones that agents have started for the room, oldest first
	AgentFull     *AgentRefusal `json:"agentFull,omitempty"`         // nil if the room has had a process since
	Sessions      []SessionPath `json:"sessions"`                    // oldest first
	TotalSessions int           `json:"totalSessions"`               // includes the sessions beyond the limit
	Unresponsive  []string      `json:"unresponsiveNodes,omitempty"` // nodes that did not send their sessions or their history
}

// RoomWait says what a stalled room is waiting for, such as a slow store, and which node knows of the wait.
type RoomWait struct {
	Reason string `json:"reason"` // as in the JavaScript client's event, such as "slow-store"
	Text   string `json:"text"`   // in English, and in the backend's own words if it has reported the wait
	NodeID string `json:"nodeId"` // the node that knows of the wait; clients of other nodes may not be affected
	// Function is the function that has not returned, such as "match.move", if Reason is "slow-handler".
	Function string `json:"function,omitempty"`
}

// RoomHistory lists a room's past and current assignments to backends, and says whether older ones may be missing.
type RoomHistory struct {
	Assignments []Assignment `json:"assignments"`          // oldest first
	Incomplete  *Incomplete  `json:"incomplete,omitempty"` // nil if no assignment is missing
}

// Incomplete is a RoomHistory's note that it may lack the assignments that ended before a certain time. It has that time and the reason.
type Incomplete struct {
	Before time.Time `json:"before"`
	Reason string    `json:"reason"` // IncompleteRestart or IncompleteLimit
}

// These are the values of Incomplete.Reason, which says why a room's history may lack older assignments.
const (
	IncompleteRestart = "restart" // the node has loaded its table from a snapshot
	IncompleteLimit   = "limit"   // the node has dropped assignments to save memory
)

// Assignment describes one epoch of a room: which backend had the room, from when to when, why the room left, and how long its sessions
// then paused. A zero time is unknown, or has yet to come.
type Assignment struct {
	Epoch       uint64    `json:"epoch"`
	Backend     uint64    `json:"backend"`
	BackendName string    `json:"backendName"`
	NodeID      string    `json:"nodeId,omitempty"` // the backend's last owner node during the assignment
	Start       time.Time `json:"start,omitzero"`
	End         time.Time `json:"end,omitzero"`
	Cause       Cause     `json:"cause,omitempty"` // empty while the backend has the room
	// PauseMillis is the longest time that a node held its sessions between this backend and the next. It is 0 if no node
	// has measured a pause.
	PauseMillis float64 `json:"pauseMillis,omitempty"`
	// FailedHandler is the last handler whose failure has made the backend release or refuse the room. The value is the handler's name
	// in the JavaScript SDK, such as "message". The error's text stays on the backend, because it may hold game data.
	FailedHandler string    `json:"failedHandler,omitempty"`
	FailedAt      time.Time `json:"failedAt,omitzero"`
	// Detail says why an agent has given up the room, such as "its process crashed (exit status 7)".
	Detail string `json:"detail,omitempty"`
}

// Cause tells why a room has left a backend.
type Cause string

// These are the values of Cause, which [Cause.Sentence] describes. Some have a second meaning:
//   - CauseDisconnected: a Hathora backend stopped.
//   - CauseSilent: the backend stopped reading.
//   - CauseReleased: a move failed after the save.
//   - CauseRemoved: the room ended with its Hathora backend.
const (
	CauseDisconnected  Cause = "backend-disconnected"
	CauseSilent        Cause = "backend-silent"
	CauseShutdown      Cause = "backend-shutdown"
	CauseGone          Cause = "backend-gone"
	CauseNodeLost      Cause = "node-lost"
	CauseMoved         Cause = "moved"
	CauseReleased      Cause = "released"
	CauseHandlerFailed Cause = "handler-failed"
	CauseNotAccepted   Cause = "not-accepted"
	CauseRemoved       Cause = "removed"
	CauseRecovered     Cause = "cluster-recovered"
	CauseAppDeleted    Cause = "app-deleted"
	CauseUnknown       Cause = "unknown"
)

var causeSentences = map[Cause]string{
	CauseDisconnected:  "the backend crashed or lost its connection",
	CauseSilent:        "the backend stopped responding",
	CauseShutdown:      "the backend shut down",
	CauseGone:          "the backend crashed, stopped responding or shut down",
	CauseNodeLost:      "the owner node lost its lease or was removed",
	CauseMoved:         "the room was moved on command, went to its home or its players, or left an unhealthy backend",
	CauseReleased:      "the backend released the room",
	CauseHandlerFailed: "a handler failed",
	CauseNotAccepted:   "the backend never accepted the room",
	CauseRemoved:       "the node removed the room, because backends crashed while loading it",
	CauseRecovered:     "the cluster was recovered or restored",
	CauseAppDeleted:    "the app was deleted",
	CauseUnknown:       "no responding node has recorded the cause",
}

// Sentence explains the cause in plain words. For a cause that this version does not know, it returns the cause's own string.
func (c Cause) Sentence() string { return cmp.Or(causeSentences[c], string(c)) }

// SentenceFor explains the cause in plain words, as Sentence does. For CauseHandlerFailed, it names the given handler if there is one.
func (c Cause) SentenceFor(handler string) string {
	if c == CauseHandlerFailed && handler != "" {
		return fmt.Sprintf("the handler %q failed", handler)
	}
	return c.Sentence()
}

// IsTimeout reports whether the cause is a silent backend or a lost node, which the nodes detect by a timeout. The clients have then
// waited longer than Assignment.PauseMillis says.
func (c Cause) IsTimeout() bool { return c == CauseSilent || c == CauseNodeLost }

// SessionPath describes a session and the hops from its node to the room's backend, with the round trip of each hop and their total. A
// round trip of 0 is not measured.
type SessionPath struct {
	Session
	Relay           string  `json:"relay,omitempty"` // the node that relays the link to the owner node
	OwnerNode       string  `json:"ownerNode,omitempty"`
	BackendName     string  `json:"backendName,omitempty"` // empty while the room has no backend
	LinkRTTMillis   float64 `json:"linkRttMillis"`         // between the session's node and the owner node, through the relay if any
	TunnelRTTMillis float64 `json:"tunnelRttMillis"`       // between the owner node and the backend
	TotalRTTMillis  float64 `json:"totalRttMillis"`        // between the client and the backend; 0 unless every hop is measured
}

// ExplainRoom returns the state of filter.Room, the backends that it has had, and its sessions with their paths to the backend.
// filter.App is required only if several apps have the room.
func (c *Client) ExplainRoom(ctx context.Context, filter Filter) (e RoomExplanation, err error) {
	return e, c.do(ctx, http.MethodGet, roomPath(filter.Room)+"/why", filter.query(), nil, &e)
}
