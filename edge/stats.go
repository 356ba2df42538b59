package edge

import (
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/link"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// Attachment describes a backend's tunnel and sessions on this node.
type Attachment struct {
	Connected bool   // whether the backend has a tunnel to this node
	Remote    string // the backend's address
	Version   string // reported by the backend
	RTT       time.Duration
	Queued    int // bytes queued for the backend
	Sessions  int // number of this node's sessions in the backend's rooms
}

// Attachment returns the state of a backend's tunnel and sessions on this node.
func (r *Router) Attachment(id wire.BackendID) (a Attachment) {
	if t := r.owner.Tunnel(id); t != nil {
		a = Attachment{Connected: true, Remote: t.RemoteAddr, Version: t.Version, RTT: t.Conn.RTT(), Queued: t.Conn.Queued()}
	}
	rooms := r.owner.Rooms(id)
	if out := r.bridge.Find(id); out != nil {
		rooms = out.Rooms()
	}
	for _, rm := range rooms {
		_, sessions := rm.NameAndSessions()
		a.Sessions += sessions
	}
	return a
}

// SessionsIn returns the number of this node's sessions in a room.
func (r *Router) SessionsIn(app wire.AppID, id wire.RoomID) int {
	_, sessions := r.rooms.Find(room.Key{App: app, ID: id}).NameAndSessions()
	return sessions
}

// RoomName returns the name that clients use for a room, or "" if the name is unknown on this node.
func (r *Router) RoomName(app wire.AppID, id wire.RoomID) string {
	name, _ := r.rooms.Find(room.Key{App: app, ID: id}).NameAndSessions()
	return name
}

// OccupiedRoom describes a room and counts its sessions. Nodes exchange it as JSON.
type OccupiedRoom struct {
	App      wire.AppID  `json:"app"`
	ID       wire.RoomID `json:"id"`
	Name     string      `json:"name"`
	Sessions int         `json:"sessions"`
}

// OccupiedRooms returns an app's rooms that have sessions on this node. A nil app selects all apps.
func (r *Router) OccupiedRooms(app *wire.AppID) (rooms []OccupiedRoom) {
	for _, rm := range r.rooms.All() {
		if app != nil && rm.Key.App != *app {
			continue
		}
		if name, sessions := rm.NameAndSessions(); sessions > 0 {
			rooms = append(rooms, OccupiedRoom{rm.Key.App, rm.Key.ID, name, sessions})
		}
	}
	return rooms
}

// Traffic returns the number of messages that this node has forwarded, and the number of joins by its clients.
func (r *Router) Traffic() (messages, joins int64) {
	s := &r.env.Stats
	return int64(s.FramesDown.Load() + s.FramesUp.Load()), int64(s.Joins.Load())
}

// Tunnels returns the number of tunnels on this node.
func (r *Router) Tunnels() int { return len(r.owner.Conns()) }

// Sessions returns the number of sessions on this node.
func (r *Router) Sessions() int { return int(r.env.Stats.Sessions.Load()) }

// Peers returns the link statistics for each peer.
func (r *Router) Peers() []link.Peer { return r.bridge.Links.Peers() }

// Collect emits the router's metrics. Labels alternate between keys and values. Names that end in _total are counters.
func (r *Router) Collect(emit func(name string, value float64, labels ...string)) {
	s := &r.env.Stats
	emit("edge_sessions", float64(s.Sessions.Load()))
	emit("edge_tunnel_connections", float64(s.TunnelConns.Load()))
	emit("edge_remote_sessions", float64(s.RemoteSessions.Load()))
	emit("edge_flows", float64(s.OutboundFlows.Load()), "direction", "opened")
	emit("edge_flows", float64(len(r.bridge.Inbound())), "direction", "taken")
	for _, c := range []struct {
		name   string
		n      *atomic.Uint64
		labels []string
	}{
		{"edge_joins_total", &s.Joins, nil},
		{"edge_joins_refused_total", &s.JoinsRefused, nil},
		{"edge_joins_without_backend_total", &s.JoinsTimedOut, nil},
		{"edge_unknown_rooms_limited_total", &s.JoinsRateLimited, nil},
		{"edge_holds_over_total", &s.HoldsExpired, nil},
		{"edge_frames_total", &s.FramesDown, []string{"direction", "down"}},
		{"edge_frames_total", &s.FramesUp, []string{"direction", "up"}},
		{"edge_broadcasts_total", &s.Broadcasts, nil},
		{"edge_kicks_total", &s.Kicks, nil},
		{"edge_reader_waits_total", &s.WaitsForSpace, []string{"reason", "backpressure"}},
		{"edge_reader_waits_total", &s.WaitsForBackend, []string{"reason", "hold"}},
		{"edge_frames_dropped_total", &s.DroppedNotOwner, []string{"reason", "not_owner"}},
		{"edge_frames_dropped_total", &s.DroppedNoSession, []string{"reason", "no_session"}},
		{"edge_frames_dropped_total", &s.DroppedStaleEpoch, []string{"reason", "stale_epoch"}},
		{"edge_frames_dropped_total", &s.DroppedNotReady, []string{"reason", "unreliable_waiting"}},
		{"edge_frames_dropped_total", &s.DroppedTooBig, []string{"reason", "unreliable_too_big"}},
		{"edge_stream_holes_total", &s.StreamHoles, nil},
		{"edge_frames_unacknowledged_total", &s.Unacked, nil},
		{"edge_messages_resent_total", &s.ResentToClients, []string{"to", "client"}},
		{"edge_messages_resent_total", &s.ResentToBackends, []string{"to", "backend"}},
		{"edge_rooms_created_total", &s.Creates, nil},
		{"edge_creates_repeated_total", &s.CreatesRetried, nil},
		{"edge_creates_unanswered_total", &s.CreatesTimedOut, nil},
		{"edge_placements_total", &s.Placements, nil},
		{"edge_rows_removed_total", &s.RowsRemoved, nil},
		{"edge_rooms_released_total", &s.RoomsReleased, nil},
		{"edge_proposals_failed_total", &s.ProposalsFailed, nil},
		{"edge_takeovers_total", &s.Takeovers, nil},
		{"edge_backends_gone_total", &s.BackendsGone, nil},
		{"edge_accept_failures_total", &s.AcceptsFailed, nil},
		{"edge_link_batches_total", &s.BatchesFromOwner, []string{"direction", "from_owner"}},
		{"edge_link_batches_total", &s.BatchesToOwner, []string{"direction", "to_owner"}},
		{"edge_flows_broken_total", &s.FlowsBroken, nil},
		{"edge_arrivals_parked_total", &s.Backlogs, nil},
		{"edge_not_owner_total", &s.NotOwnerSent, []string{"direction", "said"}},
		{"edge_not_owner_total", &s.NotOwnerReceived, []string{"direction", "heard"}},
		{"edge_stale_epochs_total", &s.StaleEpochs, nil},
		{"edge_table_behind_total", &s.WaitsForTable, nil},
		{"edge_syncs_cut_total", &s.SyncsTimedOut, nil},
		{"edge_notices_refused_total", &s.NoticesRejected, nil},
		{"edge_link_overruns_total", &s.FlowsCut, nil},
		{"edge_panics_total", &s.Panics, nil},
	} {
		emit(c.name, float64(c.n.Load()), c.labels...)
	}
	s.TunnelsRefused.Collect(emit, "edge_tunnels_refused_total", "reason")
	s.TunnelsEnded.Collect(emit, "edge_tunnels_ended_total", "reason")
	r.collectMoves(emit)
	emit("edge_room_holds_total", float64(s.Holds.Load()))
	emit("edge_room_hold_seconds_total", time.Duration(s.HoldTotal.Load()).Seconds())
	emit("edge_room_hold_longest_seconds", time.Duration(s.HoldLongest.Load()).Seconds())
	s.JoinTime.Collect("edge_join_seconds", emit)
	s.CreateTime.Collect("edge_create_seconds", emit)
	r.bridge.Links.Collect(emit)
}
