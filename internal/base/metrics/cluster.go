package metrics

import (
	"sync/atomic"
	"time"
)

// Table has the gauges of a node's copy of the table: its numbers of rooms, reminders, apps, backends, node leases and public keys for
// tokens, its last applied index, and the proposals that are queued.
type Table struct {
	Rooms        int    `table_rooms:"Rooms in the table."`
	Reminders    int    `table_reminders:"Reminders to load a room for its alarm. A resting room has only its reminder in the table." labels:"state=placed"`
	Resting      int    `labels:"state=resting"`
	Apps         int    `table_apps:"Apps in the table."`
	LiveBackends int    `table_backends:"Backends in the table, including disconnected ones that still have rooms." labels:"status=live"`
	GoneBackends int    `labels:"status=gone"`
	Leases       int    `table_node_leases:"Open node leases."`
	Keys         int    `table_keys:"Public keys for verifying tokens."`
	Index        uint64 `table_index:"Index of the last entry applied."`
	Waiting      int    `table_proposals_waiting:"Proposals in the queue."`
}

// Proposer counts the batches of proposals that a node sends to the leader and the unused rooms that it removes, and has a histogram of the
// time until a change is committed and applied on this node.
type Proposer struct {
	Forwarded  atomic.Uint64 `table_batches_forwarded_total:"Batches of proposals that this node sent to the leader."`
	RowsSwept  atomic.Uint64 `table_rows_swept_total:"Rooms removed because they were unused."`
	CommitTime Histogram     `table_commit_seconds:"Time until a table change is committed and applied on this node."`
}

// Leader counts what a node has done as the leader: batches written, commands applied or rejected, and node leases expired. It also counts
// the elections that the node has won without a handover.
type Leader struct {
	Batches          atomic.Uint64 `table_batches_total:"Batches of entries written."`
	Commands         atomic.Uint64 `table_commands_total:"Commands applied."`
	CommandsRejected atomic.Uint64 `table_commands_refused_total:"Commands rejected because of a conflicting change to the table."`
	LeasesExpired    atomic.Uint64 `leases_expired_total:"Node leases that this node expired as the leader, except those of nodes that announced their stop."`
	Failovers        atomic.Uint64 `leader_failovers_total:"Elections that this node won without a handover from the previous leader."`
}

// NodeLease has the time left on a node's own lease, and counts its successful and failed renewals.
type NodeLease struct {
	LeaseLeft      Duration      `lease_seconds_left:"Time until this node's lease expires; 0 without a lease."`
	Renewals       atomic.Uint64 `lease_renewals_total:"Successful renewals of this node's lease."`
	RenewalsFailed atomic.Uint64 `lease_renewals_failed_total:"Failed renewals of this node's lease."`
}

// Members counts the known nodes by status, the nodes that gossip knows, and the join requests that this node has accepted or rejected.
type Members struct {
	ByStatus      map[string]int `members:"Nodes known to this node, by status." labels:"status"`
	InGossip      int            `gossip_members:"Nodes known to gossip, including this one."`
	Joins         uint64         `node_joins_total:"Join requests from other nodes that this node accepted."`
	JoinsRejected uint64         `node_joins_rejected_total:"Join requests from other nodes that this node rejected."`
}

// NodePort counts a node's connections with other nodes: those that are open, accepted, dialed or rejected, the failed dials, and those
// closed because their node was revoked or removed.
type NodePort struct {
	Open       atomic.Int64  `node_port_open:"Open connections with other nodes."`
	Accepted   atomic.Uint64 `node_port_accepted_total:"Connections accepted at the node port."`
	Dialed     atomic.Uint64 `node_port_dialled_total:"Connections opened to other nodes."`
	DialFailed atomic.Uint64 `node_port_dial_failures_total:"Connections to other nodes that could not be opened."`
	Cut        atomic.Uint64 `node_port_cut_total:"Connections closed because their node was revoked or removed."`
	Rejected   Tally         `node_port_refused_total:"Connections that the node port rejected, by reason." labels:"reason"`
}

// Calls counts the calls that a node has sent to other nodes, and those of them that have failed.
type Calls struct {
	Sent   atomic.Uint64 `control_calls_total:"RPCs sent to other nodes."`
	Failed atomic.Uint64 `control_calls_failed_total:"RPCs to other nodes that failed or timed out."`
}

// Relay counts the open connections and the bytes that a node relays between other nodes.
type Relay struct {
	Connections atomic.Int64  `relay_connections:"Connections that this node relays between other nodes."`
	Bytes       atomic.Uint64 `relay_bytes_total:"Bytes that this node has relayed between other nodes."`
}

// Raft has the gauges of a node's Raft replica: whether it leads, its term, its log indexes, and the delays of applying and proposing.
type Raft struct {
	Leading         bool          `raft_leading:"1 while this node considers itself the leader, otherwise 0."`
	Term            uint64        `raft_term:"Current Raft term."`
	LastIndex       uint64        `raft_last_index:"Index of the last entry in this node's log."`
	CommitIndex     uint64        `raft_commit_index:"Highest committed index known to this node."`
	AppliedIndex    uint64        `raft_applied_index:"Index of the last entry that this node has applied to its table."`
	LongestApply    time.Duration `raft_apply_longest_seconds:"Longest time to apply one entry since the node started."`
	ProposalWaiting time.Duration `raft_proposal_waiting_seconds:"Age of this node's oldest pending proposal, or 0 if there is none."`
}

// RaftEvents counts the Raft entries that a node has proposed, and the times that it gave up leadership for committing too slowly.
type RaftEvents struct {
	Proposed  atomic.Uint64 `raft_entries_proposed_total:"Committed entries that this node proposed. An entry can contain many commands."`
	Transfers atomic.Uint64 `raft_watchdog_transfers_total:"Leadership transfers because this node could not commit in time."`
}

// RaftDisk counts and times the syncs of Raft's log to disk, including the longest one and the one in progress, and counts the snapshots
// that were taken or have failed.
type RaftDisk struct {
	Syncs            atomic.Uint64 `raft_syncs_total:"Syncs of the log to disk."`
	SyncTime         Duration      `raft_sync_seconds_total:"Total time spent syncing the log to disk."`
	LongestSync      Duration      `raft_sync_longest_seconds:"Longest sync of the log to disk since the node started."`
	SyncWaiting      Duration      `raft_sync_waiting_seconds:"Duration of the log sync in progress, or 0 if there is none."`
	Snapshots        atomic.Uint64 `raft_snapshots_total:"Snapshots taken."`
	SnapshotFailures atomic.Uint64 `raft_snapshot_failures_total:"Snapshots that could not be written. The log is kept."`
}
