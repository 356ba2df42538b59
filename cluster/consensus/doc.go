// Package consensus replicates the placement table with hashicorp/raft. It provides raft's storage, state machine and
// transport. To follow an entry from proposal to table, read propose.go, log.go, segment.go and fsm.go.
//
// The package knows nothing about nodes or leases. The caller proposes the entries, and promotes and demotes replicas with
// the help of [PlanVoters].
//
// A replica stops rather than diverge from the others. Run fails if the table cannot apply an entry, if a checksum is wrong
// ([ErrCorrupt]) or if a sync fails. A replica waits for a disk that hangs, and a leader then lets another voter lead.
//
// New starts no goroutines. Run owns all goroutines, including raft's, and waits for them. The exception is [ErrStuck]: Run
// returns without waiting, and the blocked goroutines exit when the disk responds.
package consensus
