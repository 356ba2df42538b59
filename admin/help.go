package admin

import (
	"maps"
	"slices"
	"strings"
)

// metricHelp maps each metric name (without the trunkline_ prefix) to its help text. Tests fail if a metric is missing.
var metricHelp = withUsageHelp(map[string]string{
	"metrics_refused": "Samples omitted from the last scrape, by reason.",

	"usage_packets_out_total":    "Packets sent to clients.",
	"usage_packets_lost_total":   "Packets to clients that were lost.",
	"usage_file_bytes":           "Bytes of --usage-size in use.",
	"usage_events_dropped_total": "Events not recorded because too many were waiting to be written.",
	"usage_writes_failed_total":  "Failed writes to the usage file.",

	"scaling_wanted_backends": "Backends that each app needs. Every node reports the whole cluster.",
	"scaling_rooms":           "Rooms on each app's live backends, in the whole cluster.",
	"scaling_capacity":        "Capacity of each app's backends that take new rooms, in the whole cluster.",
	"scaling_waiting":         "Sessions and creates that wait for a backend of each app, in the whole cluster.",

	"otlp_failures_total":       "Failed requests to --otlp-endpoint.",
	"otlp_events_dropped_total": "Events dropped because the queue for --otlp-endpoint was full or a request failed.",
	"webhook_events_total":      "Events for each app's webhook, by result: delivered or dropped.",
	"webhook_failures_total":    "Failed requests to each app's webhook.",
	"webhook_queued":            "Events queued for each app's webhook.",

	"control_calls_total":           "RPCs sent to other nodes.",
	"control_calls_failed_total":    "RPCs to other nodes that failed or timed out.",
	"node_port_open":                "Open connections with other nodes.",
	"node_port_accepted_total":      "Connections accepted at the node port.",
	"node_port_dialled_total":       "Connections opened to other nodes.",
	"node_port_dial_failures_total": "Connections to other nodes that could not be opened.",
	"node_port_cut_total":           "Connections closed because their node was revoked or removed.",
	"node_port_refused_total":       "Connections that the node port rejected, by reason.",
	"raft_apply_longest_seconds":    "Longest time to apply one entry since the node started.",

	"table_rooms":                  "Rooms in the table.",
	"table_apps":                   "Apps in the table.",
	"table_backends":               "Backends in the table, including disconnected ones that still have rooms.",
	"table_node_leases":            "Open node leases.",
	"table_keys":                   "Public keys for verifying tokens.",
	"table_index":                  "Index of the last entry applied.",
	"table_batches_total":          "Batches of entries written.",
	"table_commands_total":         "Commands applied.",
	"table_commands_refused_total": "Commands rejected because of a conflicting change to the table.",
	"table_rows_swept_total":       "Rooms removed because they were unused.",
	"table_proposals_waiting":      "Proposals in the queue.",
	"raft_leading":                 "1 while this node considers itself the leader, otherwise 0.",
	"raft_term":                    "Current Raft term.",
	"raft_last_index":              "Index of the last entry in this node's log.",
	"raft_commit_index":            "Highest committed index known to this node.",
	"raft_applied_index":           "Index of the last entry that this node has applied to its table.",
	"raft_entries_proposed_total":  "Committed entries that this node proposed. An entry can contain many commands.",
	"raft_syncs_total":             "Syncs of the log to disk.",
	"raft_sync_seconds_total":      "Total time spent syncing the log to disk.",
	"raft_sync_longest_seconds":    "Longest sync of the log to disk since the node started.",
	"raft_snapshots_total":         "Snapshots taken.",
	"raft_snapshot_failures_total": "Snapshots that could not be written. The log is kept.",

	"edge_join_seconds":    "Time until a client has joined its room.",
	"edge_create_seconds":  "Time until a new room is accepted by its backend.",
	"table_commit_seconds": "Time until a table change is committed and applied on this node.",
	"link_forward_seconds": "Time until a peer acknowledges a write, sampled once per 64 writes.",

	"edge_sessions":                        "Client sessions open on this node.",
	"edge_tunnel_connections":              "Open backend connections, including unregistered ones.",
	"edge_joins_total":                     "Sessions that joined a room.",
	"edge_joins_refused_total":             "Sessions that could not join a room, for any reason.",
	"edge_joins_without_backend_total":     "Sessions rejected because their app had no backend within --backend-wait.",
	"edge_unknown_rooms_limited_total":     "Sessions rejected because too many unknown rooms were requested.",
	"edge_holds_over_total":                "Rooms whose sessions were closed because they had no backend within --hold.",
	"edge_frames_total":                    "Messages between clients and backends, by direction.",
	"edge_broadcasts_total":                "Broadcasts from backends, each counted once.",
	"edge_kicks_total":                     "Sessions closed by a backend.",
	"edge_reader_waits_total":              "Pauses in reading from a client, by reason.",
	"edge_frames_dropped_total":            "Messages dropped, by reason.",
	"edge_stream_holes_total":              "Sessions closed with 4409 because a native backend missed one of their messages.",
	"edge_messages_resent_total":           "Messages resent after a broken connection, by recipient. Resends to a backend count only for clients without an SDK.",
	"edge_frames_unacknowledged_total":     "Messages that a native backend had not acknowledged when its connection broke.",
	"edge_rooms_created_total":             "Rooms created.",
	"edge_creates_repeated_total":          "Create requests retried on another backend.",
	"edge_creates_unanswered_total":        "New rooms that a native backend did not accept in time.",
	"edge_placements_total":                "Rooms that this node has assigned to a backend.",
	"edge_rows_removed_total":              "Rooms that this node has removed from the table.",
	"edge_moves_total":                     "Moves of rooms away from this node's live backends, by cause and result.",
	"edge_rooms_released_total":            "Rooms released by native backends.",
	"edge_proposals_failed_total":          "Failed proposals from this node.",
	"edge_takeovers_total":                 "Backend connections that replaced an older connection from the same backend.",
	"edge_backends_gone_total":             "Backends that did not reconnect within the grace period.",
	"edge_accept_failures_total":           "Failures to accept a backend connection, usually for lack of file descriptors.",
	"edge_remote_sessions":                 "Sessions on other nodes whose backend is connected to this node.",
	"edge_flows":                           "Flows between clients of one node and backends of another, by direction.",
	"edge_flows_broken_total":              "Broken flows to backends on other nodes.",
	"edge_link_batches_total":              "Batches of messages between nodes, by direction.",
	"edge_arrivals_parked_total":           "Peer requests that had to wait for the table or a backend.",
	"edge_not_owner_total":                 "Room requests sent to a node other than the owner node, by direction.",
	"edge_stale_epochs_total":              "Peer requests with a stale epoch.",
	"edge_table_behind_total":              "Peer requests based on a newer table than this node's.",
	"edge_syncs_cut_total":                 "Session syncs for a newly attached backend that timed out waiting for a peer.",
	"edge_notices_refused_total":           "Invalid notices received from other nodes.",
	"edge_panics_total":                    "Panics recovered in the router.",
	"edge_link_overruns_total":             "Flows closed because their send queue overflowed.",
	"edge_tunnels_refused_total":           "Backend connections rejected after registration, by reason.",
	"edge_tunnels_ended_total":             "Closed connections of registered backends, by reason.",
	"edge_room_holds_total":                "Times that a room with sessions regained a backend after losing one.",
	"edge_room_hold_seconds_total":         "Total time that rooms with sessions waited to regain a backend.",
	"edge_room_hold_longest_seconds":       "Longest time that a room with sessions waited to regain a backend since the node started.",
	"tunnel_accepted_total":                "Backend registrations received, by kind.",
	"tunnel_refused_total":                 "Connections to the tunnel port that were rejected, by reason.",
	"tunnel_ended_total":                   "Closed backend connections, by kind and reason.",
	"tunnel_frames_total":                  "Frames exchanged with backends, by kind and direction.",
	"tunnel_skipped_frames_total":          "Frames ignored because the backend had not registered yet.",
	"tunnel_dropped_total":                 "Dropped messages to or from backends, by reason.",
	"client_connections":                   "Clients currently in a room, by transport.",
	"client_joined_total":                  "Clients that joined a room, by protocol revision.",
	"client_sockets":                       "Open client connections, including those outside a room.",
	"client_half_open":                     "Connections that have not sent a complete request yet.",
	"client_closed_total":                  "Closed client connections, by reason.",
	"client_refused_total":                 "Rejected client connections, by reason.",
	"client_handshake_failed_total":        "Connections closed before the client requested a room, by reason.",
	"client_panics_total":                  "Panics recovered while serving a client.",
	"client_paced_total":                   "Pauses in reading from a client because it reached its rate limit.",
	"client_pings_total":                   "Pings sent to idle clients.",
	"client_dropped_total":                 "Unreliable messages dropped because of a full queue or reordering, by reason.",
	"udp_half_open":                        "DTLS handshakes in progress.",
	"udp_handshakes_failed_total":          "DTLS handshakes that failed or timed out.",
	"udp_handshakes_evicted_total":         "DTLS handshakes evicted because too many were in progress.",
	"udp_datagrams_repeated_total":         "Datagrams retransmitted to UDP clients.",
	"quic_half_open":                       "QUIC connections with an unfinished handshake.",
	"quic_retries_total":                   "QUIC Retry packets sent to validate client addresses.",
	"quic_refused_total":                   "QUIC connections that were rejected, by reason.",
	"quic_datagrams_dropped_total":         "Datagrams dropped because a client's send queue was full.",
	"http_requests_total":                  "HTTP requests by endpoint and status.",
	"http_panics_total":                    "Panics recovered while serving an HTTP request.",
	"logins_total":                         "Logins by result.",
	"logins_limited_total":                 "Logins rejected by --limit-logins-per-ip.",
	"logins_not_kept_total":                "Successful logins that were not stored because the store was overloaded.",
	"create_replayed_total":                "Create requests served from the idempotency cache.",
	"buffer_bytes":                         "Bytes of --buffer-memory in use.",
	"buffer_cuts_total":                    "Connections closed because --buffer-memory was exhausted.",
	"idempotency_keys":                     "Idempotency keys in memory.",
	"login_issuers":                        "Identity providers whose keys are in memory.",
	"login_key_fetches_total":              "Requests for an identity provider's keys.",
	"login_key_fetches_failed_total":       "Requests for an identity provider's keys that failed.",
	"login_store_queued":                   "Logins waiting to be written.",
	"login_store_written_total":            "Logins written.",
	"login_store_refused_total":            "Logins not stored because too many were waiting to be written.",
	"login_store_write_failures_total":     "Batches of logins that could not be written.",
	"login_store_removed_total":            "Logins deleted after --login-retention or --nickname-retention.",
	"login_store_used_ratio":               "Used share of the login store's limit. At 1, the oldest logins are dropped.",
	"login_store_evicted_total":            "Logins dropped because the login store was full.",
	"login_store_imported_total":           "Logins copied from other nodes.",
	"login_store_asks_failed_total":        "Failed requests to the login stores of other nodes.",
	"tokens_minted_total":                  "Tokens signed.",
	"tokens_refused_total":                 "Tokens rejected, by reason.",
	"token_cache_hits_total":               "Tokens found in the cache of valid tokens.",
	"token_cache_misses_total":             "Tokens whose signature had to be checked.",
	"token_cache_entries":                  "Tokens in the cache.",
	"dns_queries_total":                    "DNS queries, by transport.",
	"dns_answers_total":                    "DNS responses, by response code.",
	"dns_limited_total":                    "DNS responses dropped or truncated by the rate limit.",
	"dns_choices_total":                    "DNS responses that selected a region, by selection method.",
	"dns_ready_nodes":                      "Nodes eligible for DNS responses.",
	"certificate_reloads_total":            "Reloads of changed certificate files, by result.",
	"certificate_expiry_timestamp_seconds": "Expiry of each certificate in Unix time, labeled with its first name.",
	"certificate_orders_total":             "Certificates ordered from the ACME server by this node, by result.",

	"node_joins_rejected_total":      "Join requests from other nodes that this node rejected.",
	"node_joins_total":               "Join requests from other nodes that this node accepted.",
	"measured_networks":              "Client networks with a known round-trip time, by measuring region.",
	"gossip_members":                 "Nodes known to gossip, including this one.",
	"lease_renewals_failed_total":    "Failed renewals of this node's lease.",
	"lease_renewals_total":           "Successful renewals of this node's lease.",
	"lease_seconds_left":             "Time until this node's lease expires; 0 without a lease.",
	"link_bytes_sent_total":          "Bytes sent on links.",
	"link_bytes_total":               "Bytes on links, by direction.",
	"link_connected":                 "1 while the link to the peer is connected, otherwise 0.",
	"link_connections_broken_total":  "Broken link connections.",
	"link_connections_refused_total": "Rejected link connections.",
	"link_dials_failed_total":        "Failed attempts to open a link connection.",
	"link_faults_total":              "Links closed because their peer sent invalid data.",
	"link_relayed":                   "1 while a third node relays the link to the peer, otherwise 0.",
	"relay_bytes_total":              "Bytes that this node has relayed between other nodes.",
	"relay_connections":              "Connections that this node relays between other nodes.",
	"link_frames_total":              "Frames on links, by direction.",
	"link_late_batches_total":        "Batches for flows that were already closed.",
	"link_overflows_total":           "Links closed because their send buffer overflowed.",
	"link_flows":                     "Open flows on links to other nodes.",
	"link_streams":                   "Ordered streams to and from other nodes.",
	"link_streams_resumed_total":     "Streams that continued over a new connection without loss.",
	"link_unacknowledged_bytes":      "Bytes sent to other nodes that they have not acknowledged.",
	"members":                        "Nodes known to this node, by status.",
	"raft_proposal_waiting_seconds":  "Age of this node's oldest pending proposal, or 0 if there is none.",
	"raft_sync_waiting_seconds":      "Duration of the log sync in progress, or 0 if there is none.",
	"raft_watchdog_transfers_total":  "Leadership transfers because this node could not commit in time.",
	"leases_expired_total":           "Node leases that this node expired as the leader, except those of nodes that announced their stop.",
	"leader_failovers_total":         "Elections that this node won without a handover from the previous leader.",
	"draining":                       "1 while this node is drained or stops, otherwise 0.",
	"clock_offset_seconds":           "How far this node's clock is ahead of the median of its peers; negative if behind.",
	"data_dir_free_bytes":            "Free space in the file system of --data-dir, on Linux and macOS.",
	"data_dir_size_bytes":            "Size of the file system of --data-dir, on Linux and macOS.",
	"certificates_missing":           "Names in --acme-domain for which this node has no certificate.",
	"table_batches_forwarded_total":  "Batches of proposals that this node sent to the leader.",
})

// PrometheusName returns the metric's name in /metrics, without the trunkline_ prefix. It returns "" for a ratio or a daily
// metric, because their values cannot be added over nodes.
func (m Metric) PrometheusName() string {
	if suffix, ok := map[string]string{"peak": "", "sum": "_total", "p50": "_seconds"}[m.Stats[0]]; ok {
		return "usage_" + m.Name + suffix
	}
	return ""
}

func withUsageHelp(help map[string]string) map[string]string {
	for _, m := range Metrics() {
		if name := m.PrometheusName(); name != "" {
			help[name] = m.Help
		}
	}
	return help
}

// helpText returns a metric's help text. For an unknown metric, it returns the name with spaces in place of underscores.
func helpText(name string) string {
	if text, ok := metricHelp[name]; ok {
		return text
	}
	return strings.ReplaceAll(name, "_", " ") + "."
}

// HasHelp reports whether a metric has a help text. The name omits the trunkline_ prefix.
func HasHelp(name string) bool { _, ok := metricHelp[name]; return ok }

// MetricHelp holds the name and help text of one metric, for the generated documentation.
type MetricHelp struct {
	Name string // includes the trunkline_ prefix
	Text string
}

// MetricsReference returns every known metric, sorted by name.
func MetricsReference() []MetricHelp {
	list := make([]MetricHelp, 0, len(metricHelp))
	for _, name := range slices.Sorted(maps.Keys(metricHelp)) {
		list = append(list, MetricHelp{metricPrefix + name, metricHelp[name]})
	}
	return list
}
