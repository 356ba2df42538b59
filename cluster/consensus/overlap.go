package consensus

import (
	"context"
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// overlapFilter intercepts a leader's requests that repeat what a follower has already applied, as happens after a lost response. It
// trims the entries that the follower's snapshot covers, and acknowledges a redundant snapshot without installing it.
//
// Raft checks that new entries continue the follower's log, but it looks for the previous entry in the snapshot only if the log has no
// later entry. It would therefore reject every such request, and the leader would resend its own snapshot forever. Raft would also
// install that snapshot over a newer one, and then miss the entries between the two.
type overlapFilter struct {
	logs         raft.LogStore
	lastSnapshot func() (term, index uint64, err error)
	appliedIndex func() uint64
	currentTerm  func() uint64
}

// run passes Raft requests from in to out until ctx ends, and calls note with each one first. It trims the entries that the follower's
// snapshot covers, and answers a redundant snapshot itself instead of passing it on.
func (f overlapFilter) run(ctx context.Context, in <-chan raft.RPC, out chan<- raft.RPC, note func(raft.RPC)) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-in:
		case <-ctx.Done():
			return
		}

		note(rpc)
		switch req := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			f.adapt(req)
		case *raft.InstallSnapshotRequest:
			if f.isRedundant(req) {
				_, err := io.Copy(io.Discard, rpc.Reader)
				rpc.Respond(&raft.InstallSnapshotResponse{Term: req.Term, Success: err == nil}, err)
				continue
			}
		}

		select {
		case out <- rpc:
		case <-ctx.Done():
			return
		}
	}
}

// isRedundant reports whether req is of the follower's current term, and offers a snapshot whose entries the follower has all applied.
func (f overlapFilter) isRedundant(req *raft.InstallSnapshotRequest) bool {
	return req.Term == f.currentTerm() && req.LastLogIndex <= f.appliedIndex()
}

// adapt rewrites a request whose previous entry is in the snapshot, and no longer in the log, so that raft accepts it. If the follower has
// applied that snapshot and the request agrees with it, adapt removes the entries that the snapshot covers, and turns off raft's check of
// the previous entry. It leaves other requests unchanged.
func (f overlapFilter) adapt(req *raft.AppendEntriesRequest) {
	if err := f.logs.GetLog(req.PrevLogEntry, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		return
	}
	term, index, err := f.lastSnapshot()
	if err != nil || index == 0 || index > f.appliedIndex() { // raft stores a snapshot before it applies it
		return
	}
	skipThrough(req, term, index)
}

// skipThrough removes the entries up to and including index from req, turns off raft's check of the previous entry, and caps the commit
// index at the request's last entry. It does so only if req shows that the leader's entry at index has the given term, because two logs
// with the same entry agree on all earlier entries.
func skipThrough(req *raft.AppendEntriesRequest, term, index uint64) {
	last := req.PrevLogEntry + uint64(len(req.Entries))
	if index < req.PrevLogEntry || index > last {
		return
	}

	skipped := index - req.PrevLogEntry
	leaderTerm := req.PrevLogTerm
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
