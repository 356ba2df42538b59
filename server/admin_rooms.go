package server

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// selectedApps returns the app ID from the ?app= parameter. If the parameter is missing, it returns all app IDs in sorted
// order.
func (n *node) selectedApps(r *http.Request) (ids []wire.AppID, err error) {
	if text := r.URL.Query().Get("app"); text != "" {
		id, err := parseHexID("app ID", text)
		return []wire.AppID{id}, err
	}
	for _, a := range n.cluster.Table().Apps() {
		ids = append(ids, a.ID)
	}
	return ids, nil
}

func (n *node) listBackends(r *http.Request) (any, error) {
	table := n.cluster.Table()
	list := table.AllBackends()
	if text := r.URL.Query().Get("app"); text != "" {
		app, err := parseHexID("app ID", text)
		if err != nil {
			return nil, err
		}
		list = table.Backends(app)
	}
	out := make([]admin.Backend, len(list))
	var counted []*admin.Backend
	for i, b := range list {
		out[i] = n.describeBackend(b)
		counted = append(counted, &out[i])
	}
	for batch := range slices.Chunk(counted, maxCountedBackends) {
		n.countSessions(r.Context(), nil, batch)
	}
	return admin.BackendList{Backends: out}, nil
}

func (n *node) describeBackend(b placement.Backend) admin.Backend {
	at := n.router.Attachment(b.ID)
	load, _, _ := n.cluster.Load(b.ID)
	if load >= wire.LoadDegraded {
		load = 1000
	}
	kind := "legacy"
	if b.Native {
		kind = "native"
	}
	lease, held := n.cluster.Table().Lease(b.Node)
	return admin.Backend{
		ID: uint64(b.ID), App: b.App.String(), BackendName: b.BackendName, Kind: kind, Region: b.Region, Capacity: b.Capacity,
		NodeID: lease.Node, LeaseID: uint64(b.Node), Gen: uint32(b.Gen), Draining: b.Draining, Rooms: b.Rows,
		Load: load, Connected: at.Connected, Elsewhere: held && lease.Node != n.cfg.NodeID,
		Remote: at.Remote, Version: cmp.Or(b.Version, at.Version), RTTMillis: millis(at.RTT), Queued: at.Queued,
	}
}

// roomPage holds the pagination parameters of GET /v1/rooms. Rooms are ordered by app ID, then by room ID.
type roomPage struct {
	limit  int
	resume bool // if set, the page starts after the app and room below
	app    wire.AppID
	room   wire.RoomID
}

func parseLimit(query url.Values) (int, error) {
	limit, err := strconv.Atoi(cmp.Or(query.Get("limit"), strconv.Itoa(admin.DefaultPage)))
	if err != nil || limit < 1 || limit > admin.MaxPage {
		return 0, admin.BadRequest.Errorf("invalid 'limit' parameter %.64q: must be between 1 and %d", query.Get("limit"), admin.MaxPage)
	}
	return limit, nil
}

func parseRoomPage(query url.Values) (p roomPage, err error) {
	if p.limit, err = parseLimit(query); err != nil {
		return p, err
	}
	if p.resume = query.Get("after") != ""; !p.resume {
		return p, nil
	}
	app, room, _ := strings.Cut(query.Get("after"), "/")
	if p.app, err = wire.ParseAppID(app); err == nil {
		p.room, err = wire.ParseRoomID(room)
	}
	if err != nil {
		return p, admin.BadRequest.Errorf("invalid 'after' parameter: %v; use the 'next' field of the previous page", err)
	}
	return p, nil
}

func (n *node) listRooms(r *http.Request) (any, error) {
	ids, appErr := n.selectedApps(r)
	page, pageErr := parseRoomPage(r.URL.Query())
	if err := cmp.Or(appErr, pageErr); err != nil {
		return nil, err
	}
	out := admin.RoomList{Rooms: []admin.Room{}}
	for _, app := range ids {
		var from wire.RoomID
		switch order := bytes.Compare(app[:], page.app[:]); {
		case order < 0, order == 0 && page.room == math.MaxUint64:
			continue
		case order == 0 && page.resume:
			from = page.room + 1
		}
		for _, entry := range n.cluster.Table().Rooms(app, from, page.limit-len(out.Rooms)) {
			out.Rooms = append(out.Rooms, n.describeRoom(app, entry.Room, entry.Row))
		}
		if len(out.Rooms) == page.limit {
			out.Next = app.String() + "/" + out.Rooms[page.limit-1].Room
			break
		}
	}
	var counted []*admin.Room
	for i := range out.Rooms {
		counted = append(counted, &out.Rooms[i])
	}
	n.countSessions(r.Context(), counted, nil)
	return out, nil
}

func (n *node) describeRoom(app wire.AppID, id wire.RoomID, row placement.Row) admin.Room {
	out := admin.Room{
		App: app.String(), Room: id.String(), Status: "firm", Backend: uint64(row.Backend), Epoch: uint64(row.Epoch),
		Tainted: row.Taint, Name: n.router.RoomName(app, id),
	}
	switch {
	case row.Free:
		out.Status = "free"
	case row.Pending:
		out.Status = "pending"
	case row.Tentative:
		out.Status = "tentative"
	}
	if b, ok := n.cluster.Table().Backend(row.Backend); ok {
		out.BackendName = b.BackendName
		if !b.Gone {
			lease, _ := n.cluster.Table().Lease(b.Node)
			out.NodeID, out.Region = lease.Node, b.Region
		}
	}
	return out
}

func (n *node) findRoom(r *http.Request) (any, error) {
	ids, err := n.selectedApps(r)
	if err != nil {
		return nil, err
	}
	name := n.requestedRoom(r)
	if _, err := wire.RoomOf(wire.AppID{}, name); err != nil {
		return nil, admin.BadRequest.Errorf("look up room: %v", err)
	}
	table := n.cluster.Table()
	out := make([]admin.RoomLocation, 0, len(ids)) // never reallocated, so pointers to its elements stay valid
	var rooms []*admin.Room
	var backends []*admin.Backend
	for _, app := range ids {
		id, _ := wire.RoomOf(app, name) // validated above
		row, ok := table.Lookup(app, id)
		if !ok {
			continue
		}
		found := admin.RoomLocation{Room: n.describeRoom(app, id, row)}
		if b, ok := table.Backend(row.Backend); ok && !b.Gone {
			backend := n.describeBackend(b)
			found.Owner = &backend
			backends = append(backends, &backend)
		}
		out = append(out, found)
		rooms = append(rooms, &out[len(out)-1].Room)
	}
	n.countSessions(r.Context(), rooms, backends)
	return admin.RoomLocationList{Where: out}, nil
}

// maxCountedBackends limits the number of backends in a sessionsRequest, so that the request fits in one RPC.
const maxCountedBackends = 40_000

// sessionsRequest asks a node to count its local sessions for the given rooms and backends.
type sessionsRequest struct {
	Rooms    map[string][]string `json:"rooms"` // room IDs by app ID
	Backends []wire.BackendID    `json:"backends"`
}

// sessionCounts is the response to a sessionsRequest. Each count has the same index as its room or backend in the request.
type sessionCounts struct {
	Rooms    map[string][]int `json:"rooms"`
	Backends []int            `json:"backends"`
}

func (n *node) countLocalSessions(_ context.Context, q sessionsRequest) sessionCounts {
	out := sessionCounts{Rooms: make(map[string][]int, len(q.Rooms))}
	for text, rooms := range q.Rooms {
		app, err := wire.ParseAppID(text)
		counts := make([]int, len(rooms))
		for i, room := range rooms {
			if id, roomErr := wire.ParseRoomID(room); err == nil && roomErr == nil {
				counts[i] = n.router.SessionsIn(app, id)
			}
		}
		out.Rooms[text] = counts
	}
	for _, id := range q.Backends {
		out.Backends = append(out.Backends, n.router.Attachment(id).Sessions)
	}
	return out
}

// countSessions sets the Sessions field of each room and backend to the sum over all responsive nodes.
func (n *node) countSessions(ctx context.Context, rooms []*admin.Room, backends []*admin.Backend) {
	q := sessionsRequest{Rooms: make(map[string][]string)}
	for _, s := range rooms {
		q.Rooms[s.App] = append(q.Rooms[s.App], s.Room)
	}
	for _, b := range backends {
		q.Backends = append(q.Backends, wire.BackendID(b.ID))
	}
	for _, c := range append(queryPeers[sessionCounts](ctx, n, methodSessions, q), n.countLocalSessions(ctx, q)) {
		next := make(map[string]int)
		for _, s := range rooms {
			if i := next[s.App]; i < len(c.Rooms[s.App]) {
				s.Sessions += c.Rooms[s.App][i]
			}
			next[s.App]++
		}
		for i, b := range backends {
			if i < len(c.Backends) {
				b.Sessions += c.Backends[i]
			}
		}
	}
}
