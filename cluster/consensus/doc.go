// Package consensus replicates the placement table with hashicorp/raft. It provides raft's log, vote, snapshots and
// transport. An entry passes through propose.go, log.go, segment.go and fsm.go.
//
// The package knows nothing about nodes or leases. Its caller chooses the entries and changes the voters, for which
// [PlanVoters] suggests the steps.
//
// A replica stops rather than diverge from the others. Run fails on an entry that the table cannot apply, on a wrong
// checksum ([ErrCorrupt]) and after a failed sync. It also fails if the disk hangs and another voter can take over
// ([ErrStuck]).
//
// New starts no goroutines. Run owns them all, including raft's, and waits for them. After ErrStuck, Run returns at once and
// the blocked goroutines end when the disk responds.
package consensus
