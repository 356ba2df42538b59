package consensus

import (
	"context"

	"github.com/hashicorp/raft"
)

// overlapFilter adapts the requests that a follower receives if they start within its snapshot.
//
// Raft checks that a request continues the follower's log, but it looks for the previous entry in the snapshot only if no entry
// follows that. A leader sends entries twice when a response is lost. Once the previous entry has left the log, raft would reject
// every request, and the leader would send its snapshot again without end.
type overlapFilter struct {
	logs         raft.LogStore
	lastSnapshot func() (term, index uint64, err error)
	appliedIndex func() uint64
	out          chan raft.RPC
}

// run passes requests from in to f.out until ctx ends.
func (f *overlapFilter) run(ctx context.Context, in <-chan raft.RPC) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-in:
		case <-ctx.Done():
			return
		}
		if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
			f.adapt(req)
		}
		select {
		case f.out <- rpc:
		case <-ctx.Done():
			return
		}
	}
}

// adapt leaves req unchanged after an error of a store, so that raft rejects it.
func (f *overlapFilter) adapt(req *raft.AppendEntriesRequest) {
	if first, err := f.logs.FirstIndex(); err != nil || req.PrevLogEntry >= first {
		return
	}
	// If a leader has since installed an older snapshot, raft needs the entries between the two.
	if term, index, err := f.lastSnapshot(); err == nil && index > 0 && index <= f.appliedIndex() {
		skipThrough(req, term, index)
	}
}

// skipThrough removes the entries up to the given one from req, and turns off raft's check of the previous entry. It does so only if
// the leader has that entry too, because two logs with the same entry agree on all earlier ones.
func skipThrough(req *raft.AppendEntriesRequest, term, index uint64) {
	last := req.PrevLogEntry + uint64(len(req.Entries))
	if index < req.PrevLogEntry || index > last {
		return
	}
	skipped, leaderTerm := index-req.PrevLogEntry, req.PrevLogTerm
	if skipped > 0 {
		leaderTerm = req.Entries[skipped-1].Term
	}
	if leaderTerm != term {
		return
	}
	req.Entries = req.Entries[skipped:]
	req.PrevLogEntry, req.PrevLogTerm = 0, 0
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, last) // the follower's later entries may differ from the leader's
}
