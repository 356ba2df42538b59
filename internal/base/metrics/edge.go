package metrics

import (
	"sync/atomic"
	"time"
)

// Edge has the metrics of a node's router: its sessions, joins, requests and creates, its forwarded and dropped messages, the placements
// and moves of rooms, its tunnels and flows, and how long rooms have waited for a backend.
type Edge struct {
	Sessions       atomic.Int64 `edge_sessions:"Client sessions open on this node."`
	RemoteSessions atomic.Int64 `edge_remote_sessions:"Sessions on other nodes whose backend is connected to this node."`
	OpenRequests   atomic.Int64 `edge_open_requests:"HTTP requests on this node that a room has yet to answer in full."`
	TunnelConns    atomic.Int64 `edge_tunnel_connections:"Open backend connections, including unregistered ones."`
	OutboundFlows  atomic.Int64 `edge_flows:"Flows between clients of one node and backends of another, by direction." labels:"direction=opened"`
	InboundFlows   atomic.Int64 `labels:"direction=taken"`

	Joins            atomic.Uint64 `edge_joins_total:"Sessions that joined a room."`
	JoinsRefused     atomic.Uint64 `edge_joins_refused_total:"Sessions that could not join a room, for any reason."`
	JoinsTimedOut    atomic.Uint64 `edge_joins_without_backend_total:"Sessions rejected because their app had no backend within --backend-wait."`
	JoinsRateLimited atomic.Uint64 `edge_unknown_rooms_limited_total:"Sessions rejected because too many unknown rooms were requested."`
	JoinTime         Histogram     `edge_join_seconds:"Time until a client has joined its room."`
	Requests         atomic.Uint64 `edge_requests_total:"HTTP requests that reached a room with a backend. A repeated request counts again."`
	PostsAnswered    atomic.Uint64 `edge_post_batches_total:"Batches of posts from this node's backends, by whether the target's backend has answered." labels:"result=answered"`
	PostsUnanswered  atomic.Uint64 `labels:"result=unanswered"`
	Creates          atomic.Uint64 `edge_rooms_created_total:"Rooms created."`
	CreatesRetried   atomic.Uint64 `edge_creates_repeated_total:"Create requests retried on another backend."`
	CreatesTimedOut  atomic.Uint64 `edge_creates_unanswered_total:"New rooms that a native backend did not accept in time."`
	CreateTime       Histogram     `edge_create_seconds:"Time until a new room is accepted by its backend."`

	FramesDown        atomic.Uint64 `edge_frames_total:"Messages between clients and backends, by direction." labels:"direction=down"`
	FramesUp          atomic.Uint64 `labels:"direction=up"`
	Broadcasts        atomic.Uint64 `edge_broadcasts_total:"Broadcasts from backends, each counted once."`
	Kicks             atomic.Uint64 `edge_kicks_total:"Sessions closed by a backend."`
	WaitsForSpace     atomic.Uint64 `edge_reader_waits_total:"Pauses in reading from a client, by reason." labels:"reason=backpressure"`
	WaitsForBackend   atomic.Uint64 `labels:"reason=hold"`
	DroppedNotOwner   atomic.Uint64 `edge_frames_dropped_total:"Messages dropped, by reason." labels:"reason=not_owner"`
	DroppedNoSession  atomic.Uint64 `labels:"reason=no_session"`
	DroppedStaleEpoch atomic.Uint64 `labels:"reason=stale_epoch"`
	DroppedNotReady   atomic.Uint64 `labels:"reason=unreliable_waiting"`
	DroppedTooBig     atomic.Uint64 `labels:"reason=unreliable_too_big"`
	ResentToClients   atomic.Uint64 `edge_messages_resent_total:"Messages resent after a broken connection, by recipient. Resends to a backend count only for clients without an SDK." labels:"to=client"`
	ResentToBackends  atomic.Uint64 `labels:"to=backend"`
	StreamHoles       atomic.Uint64 `edge_stream_holes_total:"Sessions closed with 4409 because a native backend missed one of their messages."`
	Unacked           atomic.Uint64 `edge_frames_unacknowledged_total:"Messages that a native backend had not acknowledged when its connection broke."`

	Placements      atomic.Uint64 `edge_placements_total:"Rooms that this node has assigned to a backend."`
	RowsRemoved     atomic.Uint64 `edge_rows_removed_total:"Rooms that this node has removed from the table."`
	RoomsReleased   atomic.Uint64 `edge_rooms_released_total:"Rooms released by native backends."`
	ProposalsFailed atomic.Uint64 `edge_proposals_failed_total:"Failed proposals from this node, without those that another change has overtaken."`
	Takeovers       atomic.Uint64 `edge_takeovers_total:"Backend connections that replaced an older connection from the same backend."`
	BackendsGone    atomic.Uint64 `edge_backends_gone_total:"Backends that did not reconnect within the grace period."`
	AcceptsFailed   atomic.Uint64 `edge_accept_failures_total:"Failures to accept a backend connection, usually for lack of file descriptors."`
	Panics          atomic.Uint64 `edge_panics_total:"Panics recovered in the router."`
	TunnelsRefused  Tally         `edge_tunnels_refused_total:"Backend connections rejected after registration, by reason." labels:"reason"`
	TunnelsEnded    Tally         `edge_tunnels_ended_total:"Closed connections of registered backends, by reason." labels:"reason"`
	MovesDone       Tally         `edge_moves_total:"Moves of rooms away from this node's live backends, by cause and result." labels:"cause,result=moved"`
	MovesFailed     Tally         `labels:"cause,result=failed"`

	BatchesFromOwner atomic.Uint64 `edge_link_batches_total:"Batches of messages between nodes, by direction." labels:"direction=from_owner"`
	BatchesToOwner   atomic.Uint64 `labels:"direction=to_owner"`
	FlowsBroken      atomic.Uint64 `edge_flows_broken_total:"Broken flows to backends on other nodes."`
	FlowsCut         atomic.Uint64 `edge_link_overruns_total:"Flows closed because their send queue overflowed."`
	NotOwnerSent     atomic.Uint64 `edge_not_owner_total:"Room requests sent to a node other than the owner node, by direction." labels:"direction=said"`
	NotOwnerReceived atomic.Uint64 `labels:"direction=heard"`
	StaleEpochs      atomic.Uint64 `edge_stale_epochs_total:"Peer requests with a stale epoch."`
	WaitsForTable    atomic.Uint64 `edge_table_behind_total:"Peer requests based on a newer table than this node's."`
	Backlogs         atomic.Uint64 `edge_arrivals_parked_total:"Peer requests that had to wait for the table or a backend."`
	SyncsTimedOut    atomic.Uint64 `edge_syncs_cut_total:"Session syncs for a newly attached backend that timed out waiting for a peer."`
	NoticesRejected  atomic.Uint64 `edge_notices_refused_total:"Invalid notices received from other nodes."`

	Holds        atomic.Uint64 `edge_room_holds_total:"Times that a room with sessions regained a backend after losing one."`
	HoldsExpired atomic.Uint64 `edge_holds_over_total:"Rooms whose sessions were closed because they had no backend within --hold."`
	HoldTotal    Duration      `edge_room_hold_seconds_total:"Total time that rooms with sessions waited to regain a backend."`
	HoldLongest  Duration      `edge_room_hold_longest_seconds:"Longest time that a room with sessions waited to regain a backend since the node started."`
}

// Tunnels has the counters that all tunnels of a process share: skipped frames, rejected connections, and dropped messages by reason.
type Tunnels struct {
	Skipped           atomic.Uint64 `tunnel_skipped_frames_total:"Frames ignored because the backend had not registered yet."`
	Refused           Tally         `tunnel_refused_total:"Connections to the tunnel port that were rejected, by reason." labels:"reason"`
	DroppedChannel    atomic.Uint64 `tunnel_dropped_total:"Dropped messages to or from backends, by reason." labels:"reason=channel"` // the channel is not open
	DroppedAssembly   atomic.Uint64 `labels:"reason=assembly"`                                                                        // the fragment belongs to an abandoned message
	DroppedTooBig     atomic.Uint64 `labels:"reason=too_big"`
	DroppedOverrun    atomic.Uint64 `labels:"reason=overrun"`    // the sender ignored CheckSpace
	DroppedUnreliable atomic.Uint64 `labels:"reason=unreliable"` // the connection is congested
}

// TunnelsOfKind counts the registrations, the frames and the closed connections of the tunnels of one kind. It has the label "kind".
type TunnelsOfKind struct {
	Accepted  atomic.Uint64 `tunnel_accepted_total:"Backend registrations received, by kind."`
	FramesIn  atomic.Uint64 `tunnel_frames_total:"Frames exchanged with backends, by kind and direction." labels:"direction=in"`
	FramesOut atomic.Uint64 `labels:"direction=out"`
	Ended     Tally         `tunnel_ended_total:"Closed backend connections, by kind and reason." labels:"reason"`
}

// Links counts a node's open links in each direction, its refused connections and failed dials, the batches for flows already closed, and
// the links closed for a full send buffer or invalid data. It also has a histogram of how long peers take to acknowledge a write.
type Links struct {
	Opened      atomic.Int64  `link_streams:"Ordered streams to and from other nodes." labels:"direction=opened"`
	Accepted    atomic.Int64  `labels:"direction=taken"`
	Refused     atomic.Uint64 `link_connections_refused_total:"Rejected link connections."`
	DialFailed  atomic.Uint64 `link_dials_failed_total:"Failed attempts to open a link connection."`
	Overflows   atomic.Uint64 `link_overflows_total:"Links closed because their send buffer overflowed."`
	LateBatches atomic.Uint64 `link_late_batches_total:"Batches for flows that were already closed."`
	Faults      atomic.Uint64 `link_faults_total:"Links closed because their peer sent invalid data."`
	ForwardTime Histogram     `link_forward_seconds:"Time until a peer acknowledges a write, sampled at most ten times a second."`
}

// LinkTotals sums the open flows, the sent, received and unacknowledged bytes, the frames, the broken connections and the resumed streams
// over the links of one peer, or of all peers. The byte counts exclude TLS overhead.
type LinkTotals struct {
	Flows     int    `link_flows:"Open flows on links to other nodes."`
	Unacked   int    `link_unacknowledged_bytes:"Bytes sent to other nodes that they have not acknowledged."`
	BytesOut  uint64 `link_bytes_total:"Bytes on links, by direction." labels:"direction=out"`
	BytesIn   uint64 `labels:"direction=in"`
	FramesOut uint64 `link_frames_total:"Frames on links, by direction." labels:"direction=out"`
	FramesIn  uint64 `labels:"direction=in"`
	Breaks    uint64 `link_connections_broken_total:"Broken link connections."`
	Resumed   uint64 `link_streams_resumed_total:"Streams that continued over a new connection without loss."`
}

// LinkToPeer tells whether the link to one other node is connected, and whether a third node relays it. It has the label "peer".
type LinkToPeer struct {
	Connected bool `link_connected:"1 while the link to the peer is connected, otherwise 0."`
	Relayed   bool `link_relayed:"1 while a third node relays the link to the peer, otherwise 0."`
}

// ObserveHold counts one wait of a room's sessions for a backend, adds its duration to the total, and keeps the longest such duration.
func (e *Edge) ObserveHold(d time.Duration) {
	e.Holds.Add(1)
	e.HoldTotal.Add(d)
	e.HoldLongest.Raise(d)
}
