package server

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/wire"
)

// sessionFilter selects sessions or disconnects on each node. An empty App, Room or User matches everything.
type sessionFilter struct {
	App   wire.AppID
	Room  string // room name or ID
	User  string // user ID or display name
	Limit int
}

func (n *node) parseSessionFilter(r *http.Request) (f sessionFilter, err error) {
	query := r.URL.Query()
	f.Room, f.User = n.requestedRoom(r), query.Get("user")
	if text := query.Get("app"); text != "" {
		if f.App, err = parseHexID("app ID", text); err != nil {
			return f, err
		}
		if f.App.IsZero() { // the zero ID would match every app
			return f, admin.BadRequest.Errorf("invalid app ID: all digits are zero; see 'trunkline apps list'")
		}
	}
	if _, err := wire.RoomOf(f.App, f.Room); f.Room != "" && err != nil {
		return f, admin.BadRequest.Errorf("parse room %.64q: %v", f.Room, err)
	}
	if len(f.User) > wire.MaxUser {
		return f, admin.BadRequest.Errorf("invalid 'user' parameter %.64q: must be at most %d bytes", f.User, wire.MaxUser)
	}
	f.Limit, err = parseLimit(query)
	return f, err
}

// roomID returns the ID for a room name or ID, or 0 if the text is invalid.
func roomID(app wire.AppID, text string) wire.RoomID {
	id, _ := wire.RoomOf(app, text)
	return id
}

func (f sessionFilter) matches(s client.SessionInfo) bool {
	return (f.App.IsZero() || f.App == s.App) &&
		(f.User == "" || f.User == s.User || strings.EqualFold(f.User, s.Name)) &&
		(f.Room == "" || s.Room != "" && roomID(s.App, f.Room) == roomID(s.App, s.Room))
}

// withRoom wraps an endpoint for one existing room. Without an ?app= parameter, it selects the only app that has the room.
func (n *node) withRoom(endpoint func(*http.Request, sessionFilter) (any, error)) admin.Endpoint {
	return n.requireJoined(func(r *http.Request) (any, error) {
		f, filterErr := n.parseSessionFilter(r)
		apps, appErr := n.selectedApps(r)
		if err := cmp.Or(filterErr, appErr); err != nil {
			return nil, err
		}
		apps = slices.DeleteFunc(apps, func(app wire.AppID) bool {
			_, found := n.cluster.Table().Lookup(app, roomID(app, f.Room))
			return !found
		})
		switch {
		case len(apps) == 0:
			return nil, admin.NotFound.Errorf("room %q not found; see 'trunkline rooms'", f.Room)
		case len(apps) > 1:
			return nil, admin.BadRequest.Errorf("%d apps have a room %q; select an app with --app or the 'app' parameter", len(apps), f.Room)
		}
		f.App = apps[0]
		return endpoint(r, f)
	})
}

// callAllNodes calls local on this node and method on the other live nodes. It returns the responses, and the sorted names of
// the nodes that did not respond within forwardTimeout.
func callAllNodes[Request, Response any](
	ctx context.Context, n *node, method rpc.Raw, local func(context.Context, Request) Response, request Request,
) (responses []Response, unresponsive []string) {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	responses = append(responses, local(ctx, request))
	pending := latestLeases(n.cluster.Table())
	delete(pending, n.cfg.NodeID)
	body, _ := json.Marshal(request) // cannot fail, because requests contain only strings and numbers
	n.callPeers(ctx, method, func(string) []byte { return body }, func(node string, body []byte) {
		var response Response
		if json.Unmarshal(body, &response) == nil {
			responses = append(responses, response)
			delete(pending, node)
		}
	})
	return responses, slices.Sorted(maps.Keys(pending))
}

// partialList holds the first items of a list, and the length of the whole list.
type partialList[T any] struct {
	Items []T
	Total int
}

// truncateForRPC sorts items and keeps at most limit of them. It keeps fewer if their JSON would exceed the size of an RPC.
func truncateForRPC[T any](items []T, limit int, compare func(a, b T) int) partialList[T] {
	const envelopeBytes = 1 << 10
	slices.SortFunc(items, compare)
	size := envelopeBytes
	for i, item := range items {
		encoded, _ := json.Marshal(item) // cannot fail, because items contain only strings, numbers and times
		if size += len(encoded) + len(","); i >= limit || size > rpc.MaxBody {
			return partialList[T]{items[:i], len(items)}
		}
	}
	return partialList[T]{items, len(items)}
}

func mergeLists[T any](lists []partialList[T], limit int, compare func(a, b T) int) (items []T, total int) {
	for _, list := range lists {
		items = append(items, list.Items...)
		total += list.Total
	}
	slices.SortFunc(items, compare)
	return emptyIfNil(items[:min(len(items), limit)]), total
}

func oldestSessionFirst(a, b admin.Session) int {
	return cmp.Or(a.JoinedAt.Compare(b.JoinedAt), cmp.Compare(a.SessionID, b.SessionID))
}

func newestDisconnectFirst(a, b admin.Disconnect) int { return b.Time.Compare(a.Time) }

func (n *node) listSessions(r *http.Request, f sessionFilter) (any, error) {
	lists, unresponsive := callAllNodes(r.Context(), n, methodListSessions, n.listLocalSessions, f)
	sessions, total := mergeLists(lists, f.Limit, oldestSessionFirst)
	return admin.SessionList{Sessions: sessions, Total: total, Unresponsive: unresponsive}, nil
}

func (n *node) listLocalSessions(_ context.Context, f sessionFilter) partialList[admin.Session] {
	var list []admin.Session
	for _, s := range n.localSessions(f) {
		if f.matches(s) {
			list = append(list, n.describeSession(s))
		}
	}
	return truncateForRPC(list, f.Limit, oldestSessionFirst)
}

func (n *node) describeSession(s client.SessionInfo) admin.Session {
	out := admin.Session{
		User: s.User, Name: s.Name, NodeID: n.cfg.NodeID, Transport: s.Transport, RTTMillis: millis(s.RTT),
		SessionID: strconv.FormatUint(s.ID, 36), JoinedAt: s.JoinedAt.UTC(),
	}
	if !s.App.IsZero() {
		out.App = s.App.String()
		if s.Room != "" {
			out.Room = roomID(s.App, s.Room).String()
		}
	}
	if s.Room != out.Room {
		out.RoomName = s.Room
	}
	return out
}

func (n *node) listDisconnects(r *http.Request) (any, error) {
	f, err := n.parseSessionFilter(r)
	if err != nil {
		return nil, err
	}
	lists, unresponsive := callAllNodes(r.Context(), n, methodDisconnects, n.listLocalDisconnects, f)
	disconnects, total := mergeLists(lists, f.Limit, newestDisconnectFirst)
	return admin.DisconnectList{Disconnects: disconnects, Total: total, Unresponsive: unresponsive}, nil
}

func (n *node) listLocalDisconnects(_ context.Context, f sessionFilter) partialList[admin.Disconnect] {
	var list []admin.Disconnect
	for _, d := range n.client.Disconnects() {
		if !f.matches(d.SessionInfo) {
			continue
		}
		session := n.describeSession(d.SessionInfo)
		if d.Rejected {
			session.SessionID, session.JoinedAt = "", time.Time{}
		}
		list = append(list, admin.Disconnect{
			Time: d.Time.UTC(), Session: session, Rejected: d.Rejected,
			Code: uint16(d.Code), Reason: d.Reason, Fault: string(d.Fault), Advice: d.Advice,
		})
	}
	return truncateForRPC(list, f.Limit, newestDisconnectFirst)
}

// closeRequest asks a node to close one session of a room, or all of the room's sessions.
type closeRequest struct {
	App       wire.AppID
	Room      wire.RoomID
	SessionID uint64
	WholeRoom bool
}

func (n *node) closeRoom(r *http.Request, f sessionFilter) (any, error) {
	return n.closeSessions(r.Context(), closeRequest{App: f.App, Room: roomID(f.App, f.Room), WholeRoom: true}), nil
}

func (n *node) disconnectSession(r *http.Request, f sessionFilter) (any, error) {
	text := r.PathValue("id")
	id, err := strconv.ParseUint(text, 36, 64)
	if err != nil {
		return nil, admin.BadRequest.Errorf("invalid session ID %.64q; use an ID from 'trunkline sessions ROOM'", text)
	}
	result := n.closeSessions(r.Context(), closeRequest{App: f.App, Room: roomID(f.App, f.Room), SessionID: id})
	switch {
	case result.Closed > 0:
		return admin.ClosedSessions{Closed: result.Closed}, nil
	case len(result.Unresponsive) > 0:
		return nil, admin.Unreachable.Errorf("disconnect session %.64q: no response from %s; check 'trunkline members' and retry",
			text, strings.Join(result.Unresponsive, ", "))
	}
	return nil, admin.NotFound.Errorf("session %.64q not found in room %q; use an ID from 'trunkline sessions ROOM'", text, f.Room)
}

func (n *node) closeSessions(ctx context.Context, q closeRequest) admin.ClosedSessions {
	counts, unresponsive := callAllNodes(ctx, n, methodCloseSessions, n.closeLocalSessions, q)
	result := admin.ClosedSessions{Unresponsive: unresponsive}
	for _, count := range counts {
		result.Closed += count
	}
	if result.Closed > 0 {
		n.log.Info("an operator closed sessions", "app", q.App.String(), "room", q.Room.String(), "sessions", result.Closed)
	}
	return result
}

func (n *node) closeLocalSessions(_ context.Context, q closeRequest) (closed int) {
	if q.WholeRoom {
		return n.router.CloseRoom(q.App, q.Room)
	}
	if n.router.DisconnectSession(q.App, q.Room, q.SessionID) {
		return 1
	}
	return 0
}
