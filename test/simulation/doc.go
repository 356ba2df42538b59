// Package simulation runs three nodes, their backends and their clients in one goroutine, in virtual time and without I/O.
// A seed determines a schedule: its timing, its faults and the order of all events. `make simulation` runs 100,000 schedules.
// To replay one schedule and print its trace:
//
//	TRUNKLINE_SEED=42 go test ./test/simulation -run TestSchedules -v
//
// # Real code
//
//   - placement: a table per node, its commands and reminders, Choose, snapshots and the detection of repeated requests
//   - cluster: LeaseGranter, consensus.LeaderContacts, both timing profiles and Times.Validate
//   - lease.Deadline, for nodes and backends, and lease.Permit, for an app that serves without a quorum
//   - edge and tunnel: Config.Validate, the length and renewal interval of a backend's lease, and the timeouts for silence
//   - edge/owner: the decision which rooms a returning backend keeps
//   - internal/protocol/delivery: ToBackend and ToClient, which decide what a node sends, skips, has resent or reports as a gap
//   - delivery.Request, which decides whether an HTTP request waits, is repeated, is refused or fails
//   - sdk/store: Open, Commit and Delete, over a bucket in memory
//
// Schedules also draw random timings, and use those that the Validate methods accept. A missing inequality therefore admits a
// timing that breaks an invariant.
//
// # Models
//
// The files of this package model the rest, so the simulation checks the design of these parts, and not their code:
//
//   - Raft is one log with terms, elections, lagging replicas and lost entries. All three nodes always vote.
//     A stalled disk delays the commits, but not the heartbeats that confirm a leader.
//   - The goroutines of nodes and SDKs are event handlers. They include the grace period, the wait for a silent backend, the
//     steps of a move, the lease checks before frames and handlers, and the backend's check for duplicates.
//   - commit_test.go models the SDK's background commits: checkpoints, the acknowledgements that wait for them, and late deletions.
//   - grace_test.go models backends with a short grace period that changes, in one schedule in four, and a node that is too old for it.
//   - departure_test.go models how backends and clients leave a node that has dropped out. They know all nodes from the start.
//   - Connections carry function calls instead of bytes, without flow control.
//   - Clocks are computed, so the measurement of a suspension does not run.
//   - replies_test.go models the SDKs' side of the delivery to clients: the backend's buffer and the client's count.
//   - alarm_test.go models the SDK's alarms, resting and deleting, and reminder_test.go the owner node's part and the waker.
//     One schedule in four has alarms. No pin is refused, and no handler fails often enough for its alarm to be dropped.
//   - deploy_test.go models two backend versions, and deploys with the wrong store. Such a backend fails each load.
//   - request_test.go models HTTP requests on the client's node, and exchange_test.go on the owner node and the backend. Every eighth
//     schedule is followed by an additional one with requests. There are no upgrades, and no close codes of the app.
//   - force_release_test.go models how a node takes a room from a backend that cannot save it.
//
// All clients and backends use an SDK, and all rooms use a store. check_test.go has the invariants.
package simulation
