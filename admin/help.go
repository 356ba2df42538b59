package admin

import (
	"maps"
	"slices"
	"strings"
)

// help describes each metric, by its name without the prefix. A test fails if a metric is missing.
var help = map[string]string{
	"metrics_refused": "Values that were left out of the last scrape, by reason.",

	"control_calls_total":           "Calls of this node to other nodes.",
	"control_calls_failed_total":    "Calls of this node to other nodes that failed or had no answer.",
	"node_port_open":                "Open connections with other nodes.",
	"node_port_accepted_total":      "Connections accepted at the node port.",
	"node_port_dialled_total":       "Connections opened to other nodes.",
	"node_port_dial_failures_total": "Connections to other nodes that could not be opened.",
	"node_port_cut_total":           "Connections closed because their node was revoked.",
	"node_port_aged_total":          "Connections between nodes closed after one hour, so that certificates are checked again.",
	"node_port_refused_total":       "Connections that the node port rejected, by reason.",
	"raft_apply_longest_seconds":    "Longest time that applying one entry has taken since the node started.",

	"table_rooms":                  "Rooms in the table.",
	"table_apps":                   "Apps in the table.",
	"table_backends":               "Backends in the table: connected, or gone and still assigned to rooms.",
	"table_node_leases":            "Open node leases.",
	"table_keys":                   "Public keys for checking tokens.",
	"table_index":                  "Index of the last entry applied.",
	"table_batches_total":          "Batches of entries written.",
	"table_commands_total":         "Commands applied.",
	"table_commands_refused_total": "Commands that were rejected because the table had changed before.",
	"table_rows_swept_total":       "Rooms removed because they were unused.",
	"table_proposals_waiting":      "Proposals in the queue.",
	"raft_leading":                 "1 while this node considers itself the leader, otherwise 0.",
	"raft_term":                    "Current raft term.",
	"raft_last_index":              "Index of the last entry in this node's log.",
	"raft_commit_index":            "Highest committed index that this node knows.",
	"raft_applied_index":           "Index of the last entry that this node has applied to its table.",
	"raft_entries_proposed_total":  "Entries of this node that were committed. Each contains many commands.",
	"raft_syncs_total":             "Syncs of the log to disk.",
	"raft_sync_seconds_total":      "Total time of syncs of the log to disk.",
	"raft_sync_longest_seconds":    "Longest sync of the log to disk since the node started.",
	"raft_snapshots_total":         "Snapshots taken.",
	"raft_snapshot_failures_total": "Snapshots that could not be written. The log is kept.",

	"edge_join_seconds":    "Time until a client has joined its room.",
	"edge_create_seconds":  "Time until a new room is accepted by its backend.",
	"table_commit_seconds": "Time until a change of the table is committed and applied on this node.",
	"link_forward_seconds": "Time until another node acknowledges a write, measured for one in 64.",

	"edge_sessions":                        "Client sessions open on this node.",
	"edge_tunnel_connections":              "Connections of backends open on this node, registered or not.",
	"edge_joins_total":                     "Sessions that joined a room.",
	"edge_joins_refused_total":             "Sessions that could not join a room, for any reason.",
	"edge_joins_without_backend_total":     "Sessions rejected because their app had no backend within --backend-wait.",
	"edge_unknown_rooms_limited_total":     "Sessions rejected because too many unknown rooms were requested.",
	"edge_holds_over_total":                "Rooms whose sessions were closed because they had no backend within --hold.",
	"edge_frames_total":                    "Messages between clients and backends, by direction.",
	"edge_broadcasts_total":                "Broadcasts of backends, each counted once.",
	"edge_kicks_total":                     "Sessions closed by a backend.",
	"edge_reader_waits_total":              "Pauses in reading from a client, by reason.",
	"edge_frames_dropped_total":            "Messages dropped, by reason. Unreliable ones do not wait for a backend.",
	"edge_stream_holes_total":              "Sessions closed with 4409 because a native backend missed one of their messages.",
	"edge_frames_unacknowledged_total":     "Messages that a native backend had not acknowledged when its connection broke. SDK clients repeat theirs.",
	"edge_rooms_created_total":             "Rooms created.",
	"edge_creates_repeated_total":          "Creates that were retried with another backend.",
	"edge_creates_unanswered_total":        "New rooms that a native backend did not accept in time.",
	"edge_placements_total":                "Rooms that this node has assigned to a backend.",
	"edge_rows_removed_total":              "Rooms that this node has removed from the table.",
	"edge_rooms_released_total":            "Rooms released by native backends.",
	"edge_proposals_failed_total":          "Changes of the table that this node requested and that failed.",
	"edge_takeovers_total":                 "Connections of backends that replaced an older one of the same backend.",
	"edge_backends_gone_total":             "Backends that did not reconnect within their grace.",
	"edge_accept_failures_total":           "Connections of backends that could not be accepted, mostly for lack of file descriptors.",
	"edge_remote_sessions":                 "Sessions of clients at other nodes in rooms whose backend is connected here.",
	"edge_flows":                           "Flows between clients of one node and backends of another, by direction.",
	"edge_flows_broken_total":              "Flows to backends at other nodes that broke. Their sessions are opened again.",
	"edge_link_batches_total":              "Batches of messages between nodes, by direction.",
	"edge_arrivals_parked_total":           "Requests of other nodes that had to wait for the table or for a backend.",
	"edge_not_owner_total":                 "Requests for a room that were sent to a node without its backend, by direction.",
	"edge_stale_epochs_total":              "Requests of other nodes that were based on an older table.",
	"edge_table_behind_total":              "Requests of other nodes that were based on a newer table than this node's.",
	"edge_syncs_cut_total":                 "Times that a backend connected here and not all nodes reported its clients in time.",
	"edge_notices_refused_total":           "Invalid notices of other nodes.",
	"edge_panics_total":                    "Panics that ended one connection or one step, but not the node.",
	"edge_link_overruns_total":             "Flows closed because too much data waited for the other node.",
	"edge_tunnels_refused_total":           "Connections of backends rejected after their registration, by reason.",
	"edge_tunnels_ended_total":             "Connections of registered backends that ended, by reason.",
	"edge_room_holds_total":                "Times that a room with sessions had lost its backend and got one again.",
	"edge_room_hold_seconds_total":         "Total time that these rooms were without a backend.",
	"edge_room_hold_longest_seconds":       "Longest time that one of these rooms was without a backend since the node started.",
	"tunnel_accepted_total":                "Registrations of backends that were read, by kind.",
	"tunnel_refused_total":                 "Connections to the tunnel port that were rejected, by reason.",
	"tunnel_ended_total":                   "Connections of backends that ended, by kind and reason.",
	"tunnel_frames_total":                  "Frames from and to backends, by kind and direction.",
	"tunnel_skipped_frames_total":          "Frames that backends sent before their registration. They are skipped.",
	"tunnel_dropped_total":                 "Messages from and to backends that were dropped, by reason.",
	"client_connections":                   "Clients that have joined a room, by transport.",
	"client_joined_total":                  "Clients that joined a room, by protocol revision.",
	"client_sockets":                       "Connections of clients, in a room or not.",
	"client_half_open":                     "Connections that have not sent a complete request yet.",
	"client_closed_total":                  "Connections of clients that ended, by reason.",
	"client_refused_total":                 "Connections of clients that were rejected, by reason.",
	"client_handshake_failed_total":        "Connections that ended before their client asked for a room, by reason.",
	"client_panics_total":                  "Panics while handling a client. Each ended that client only.",
	"client_paced_total":                   "Pauses in reading from a client because it reached its rate limit.",
	"client_pings_total":                   "Pings sent to silent clients.",
	"client_dropped_total":                 "Unreliable messages dropped, by reason: too much data waited for their client, or they came after a newer one.",
	"udp_half_open":                        "DTLS handshakes that are not finished.",
	"udp_handshakes_failed_total":          "DTLS handshakes that failed or took too long.",
	"udp_handshakes_evicted_total":         "DTLS handshakes that ended because there were too many.",
	"udp_datagrams_repeated_total":         "Datagrams sent to UDP clients again, after a loss.",
	"quic_half_open":                       "QUIC connections with an unfinished handshake.",
	"quic_retries_total":                   "QUIC Retry packets, which ask a client to prove its address.",
	"quic_refused_total":                   "QUIC connections that were rejected, by reason.",
	"quic_datagrams_dropped_total":         "Datagrams dropped because too many waited for their client.",
	"http_requests_total":                  "HTTP requests by endpoint and status.",
	"http_panics_total":                    "Panics while handling a request. Each ended that request only.",
	"logins_total":                         "Logins by result.",
	"logins_limited_total":                 "Logins rejected by --limit-logins-per-ip.",
	"logins_not_kept_total":                "Logins that succeeded but were not stored, because the store was behind.",
	"create_replayed_total":                "Creates with an idempotency key that were answered from memory.",
	"buffer_bytes":                         "Part of --buffer-memory that messages and request bodies in transit use now.",
	"buffer_cuts_total":                    "Connections closed because --buffer-memory was used up.",
	"idempotency_keys":                     "Idempotency keys in memory.",
	"login_issuers":                        "Identity providers whose keys are in memory.",
	"login_key_fetches_total":              "Requests for an identity provider's keys.",
	"login_key_fetches_failed_total":       "Requests for an identity provider's keys that failed.",
	"login_store_queued":                   "Logins waiting to be written.",
	"login_store_written_total":            "Logins written.",
	"login_store_refused_total":            "Logins not stored because too many were waiting to be written.",
	"login_store_write_failures_total":     "Batches of logins that could not be written.",
	"login_store_removed_total":            "Logins deleted after --login-retention.",
	"login_store_imported_total":           "Logins copied from other nodes.",
	"login_store_asks_failed_total":        "Failed requests to the login stores of other nodes.",
	"tokens_minted_total":                  "Tokens signed.",
	"tokens_refused_total":                 "Tokens rejected, by reason.",
	"token_cache_hits_total":               "Tokens found in the cache of valid tokens.",
	"token_cache_misses_total":             "Tokens whose signature had to be checked.",
	"token_cache_entries":                  "Tokens in the cache.",
	"dns_queries_total":                    "DNS queries, by transport.",
	"dns_answers_total":                    "Answers of DNS, by response code.",
	"dns_limited_total":                    "Answers of DNS that were dropped or truncated, because their network had reached its limit.",
	"dns_choices_total":                    "Answers of DNS with a node near the client, by what was known of the client.",
	"dns_ready_nodes":                      "Nodes to which DNS leads clients.",
	"certificate_reloads_total":            "Reloads of changed certificate files, by result.",
	"certificate_expiry_timestamp_seconds": "Expiry of a certificate in use, in Unix time, by its first name.",
	"certificate_orders_total":             "Certificates ordered from the ACME server by this node, by result.",

	"node_joins_rejected_total":       "Requests for a node certificate that were rejected.",
	"node_joins_total":               "Node certificates that this node has issued.",
	"measured_networks":              "Networks with a known round trip, by the region that has measured them.",
	"gossip_members":                 "Nodes that gossip lists, this one included.",
	"lease_renewals_failed_total":    "Failed renewals of this node's lease.",
	"lease_renewals_total":           "Successful renewals of this node's lease.",
	"lease_seconds_left":             "Time until this node's lease expires; 0 without a lease.",
	"link_bytes_sent_total":          "Bytes sent on links.",
	"link_bytes_total":               "Bytes on links, by direction.",
	"link_connected":                 "1 while this node is connected to that peer, 0 while it tries to connect.",
	"link_connections_broken_total":  "Connections of links that broke. Unacknowledged data is sent again.",
	"link_connections_refused_total": "Connections of links that were rejected.",
	"link_dials_failed_total":        "Connections of links that could not be opened.",
	"link_faults_total":              "Links closed because their peer sent invalid data.",
	"link_frames_total":              "Frames on links, by direction.",
	"link_late_batches_total":        "Batches for flows that were already closed.",
	"link_overflows_total":           "Links closed because too much data waited for their peer.",
	"link_flows":                     "Flows of backends over links to other nodes.",
	"link_streams":                   "Ordered streams to and from other nodes.",
	"link_streams_resumed_total":     "Streams that continued over a new connection without loss.",
	"link_unacknowledged_bytes":      "Bytes sent to other nodes that they have not acknowledged.",
	"members":                        "Nodes by status, as this node knows: live, suspect, left, gone, revoked.",
	"raft_proposal_waiting_seconds":  "Time that this node's oldest proposal has waited for its commit; 0 without one.",
	"raft_sync_waiting_seconds":      "Time that the present sync of the log has taken so far; 0 without one.",
	"raft_watchdog_transfers_total":  "Times that this node gave up the leadership because it could not commit in time.",
	"leases_expired_total":           "Node leases that this node ended as the leader, because they were not renewed.",
	"table_batches_forwarded_total":  "Batches of proposals that this node sent to the leader.",
}

// helpOf answers a name's sentence, or the name in words.
func helpOf(name string) string {
	if text, ok := help[name]; ok {
		return text
	}
	return strings.ReplaceAll(name, "_", " ") + "."
}

// HasHelp says whether a metric, named without its prefix, has a sentence of its
// own.
func HasHelp(name string) bool { _, ok := help[name]; return ok }

// MetricHelp is one line of the metrics reference.
type MetricHelp struct {
	Name string // with the prefix
	Text string
}

// MetricsReference lists every known metric by name.
func MetricsReference() []MetricHelp {
	list := make([]MetricHelp, 0, len(help))
	for _, name := range slices.Sorted(maps.Keys(help)) {
		list = append(list, MetricHelp{prefix + name, help[name]})
	}
	return list
}
