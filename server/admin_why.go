package server

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/server/history"
	"github.com/trunkline-edge/trunkline/wire"
)

var methodRoomReport = rpc.Raw{Name: "room-report", Bulk: true}

// roomReport holds one node's history and round-trip times for a room. An unmeasured time is 0.
type roomReport struct {
	Node    string
	History admin.RoomHistory
	Relay   string // the relay between this node and the room's owner node, if any

	OwnerRTT, RelayRTT time.Duration // on the direct paths from this node
	TunnelRTT          time.Duration // set only by the owner node
}

func (n *node) explainRoom(r *http.Request) (any, error) {
	f, err := n.findRoomWithHistory(r)
	if err != nil {
		return nil, err
	}
	var lists []partialList[admin.Session]
	var withoutSessions []string
	var listing sync.WaitGroup
	listing.Go(func() {
		lists, withoutSessions = callAllNodes(r.Context(), n, methodListSessions, n.listLocalSessions, f)
	})
	reports, withoutReport := callAllNodes(r.Context(), n, methodRoomReport, n.reportRoom, f)
	listing.Wait()

	id := roomID(f.App, f.Room)
	out := admin.RoomExplanation{Room: admin.Room{App: f.App.String(), Room: id.String(), Status: "removed"}, Sessions: []admin.SessionPath{}}
	if row, ok := n.cluster.Table().Lookup(f.App, id); ok {
		out.Room = n.describeRoom(f.App, id, row)
	}
	histories := []admin.RoomHistory{n.history.Room(f.App, id)} // the room may have moved while a silent node delayed the calls
	byNode := map[string]roomReport{}
	for _, report := range reports {
		histories, byNode[report.Node] = append(histories, report.History), report
	}
	if out.RoomHistory = history.Merge(histories); len(out.Assignments) == 0 {
		return nil, roomWithoutHistory(f.Room)
	}
	sessions, total := mergeLists(lists, f.Limit, oldestSessionFirst)
	for _, s := range sessions {
		out.Sessions = append(out.Sessions, pathOf(s, out.Room, byNode))
	}
	out.Room.Sessions, out.TotalSessions = total, total
	out.Unresponsive = slices.Compact(slices.Sorted(slices.Values(append(withoutSessions, withoutReport...))))
	return out, nil
}

// findRoomWithHistory is like withRoom, but also finds a room that has left the table.
func (n *node) findRoomWithHistory(r *http.Request) (sessionFilter, error) {
	f, filterErr := n.parseSessionFilter(r)
	apps, appErr := n.selectedApps(r)
	if err := cmp.Or(filterErr, appErr); err != nil {
		return f, err
	}
	if len(apps) > 1 { // with one app, the history of another node is enough
		apps = slices.DeleteFunc(apps, func(app wire.AppID) bool { return len(n.history.Room(app, roomID(app, f.Room)).Assignments) == 0 })
	}
	switch {
	case len(apps) == 0:
		return f, roomWithoutHistory(f.Room)
	case len(apps) > 1:
		return f, admin.BadRequest.Errorf("%d apps have or had a room %q; select an app with --app or the 'app' parameter", len(apps), f.Room)
	}
	f.App = apps[0]
	return f, nil
}

func roomWithoutHistory(name string) error {
	return admin.NotFound.Errorf("room %q not found in the table or the history; see 'trunkline rooms', or select its app with --app", name)
}

func (n *node) reportRoom(_ context.Context, f sessionFilter) roomReport {
	id := roomID(f.App, f.Room)
	report := roomReport{Node: n.cfg.NodeID, History: n.history.Room(f.App, id)}
	row, ok := n.cluster.Table().Lookup(f.App, id)
	if !ok || row.Free {
		return report
	}
	report.TunnelRTT = n.router.Attachment(row.Backend).RTT
	report.Relay, _ = n.cluster.Relay(row.Node)
	for _, m := range n.cluster.Members() {
		if m.Lease == row.Node {
			report.OwnerRTT = m.RTT
		} else if m.Node == report.Relay {
			report.RelayRTT = m.RTT
		}
	}
	return report
}

func pathOf(s admin.Session, room admin.Room, reports map[string]roomReport) admin.SessionPath {
	path := admin.SessionPath{Session: s}
	if room.NodeID == "" {
		return path
	}
	path.OwnerNode, path.BackendName, path.TunnelRTTMillis = room.NodeID, room.BackendName, millis(reports[room.NodeID].TunnelRTT)
	if s.NodeID == room.NodeID {
		path.TotalRTTMillis = sumIfMeasured(s.RTTMillis, path.TunnelRTTMillis)
		return path
	}
	own := reports[s.NodeID]
	path.Relay, path.LinkRTTMillis = own.Relay, millis(own.OwnerRTT)
	if own.Relay != "" {
		path.LinkRTTMillis = sumIfMeasured(millis(own.RelayRTT), millis(reports[own.Relay].OwnerRTT))
	}
	path.TotalRTTMillis = sumIfMeasured(s.RTTMillis, path.LinkRTTMillis, path.TunnelRTTMillis)
	return path
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// sumIfMeasured adds round trips in milliseconds. It returns 0 if one of them is 0.
func sumIfMeasured(hops ...float64) (sum float64) {
	if slices.Contains(hops, 0) {
		return 0
	}
	for _, hop := range hops {
		sum += hop
	}
	return math.Round(sum*1000) / 1000
}
