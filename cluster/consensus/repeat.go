package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// repeatInterval is the time after which the leader sends a request even if it tells the follower nothing new, because a follower that
// restarts forgets the commit index.
const repeatInterval = 2 * idleInterval

// repeatFilter recognizes requests that would tell a follower nothing new. Raft repeats the commit index to each follower every
// 50 to 100 ms, which is half of an idle cluster's requests.
type repeatFilter struct {
	mu       sync.Mutex
	accepted map[raft.ServerID]acceptedRequest
}

// logPosition holds the term, last index and commit index that a follower knows after it has accepted a request.
type logPosition struct{ term, lastIndex, commitIndex uint64 }

type acceptedRequest struct {
	logPosition
	sent time.Time
}

func positionAfter(req *raft.AppendEntriesRequest) logPosition {
	return logPosition{req.Term, req.PrevLogEntry + uint64(len(req.Entries)), req.LeaderCommitIndex}
}

// record saves the term, last index and commit index that a follower knows after it has accepted req, with the send time. If the follower
// has not accepted req, record deletes what it had saved. req is never a heartbeat.
func (f *repeatFilter) record(id raft.ServerID, req *raft.AppendEntriesRequest, accepted bool, sent time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !accepted {
		delete(f.accepted, id)
		return
	}
	if f.accepted == nil {
		f.accepted = map[raft.ServerID]acceptedRequest{}
	}
	f.accepted[id] = acceptedRequest{positionAfter(req), sent}
}

// isRepeat reports whether req has no entries, and repeats a position that the follower has accepted within repeatInterval. It is false
// for a heartbeat, which has no position.
func (f *repeatFilter) isRepeat(id raft.ServerID, req *raft.AppendEntriesRequest, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	last := f.accepted[id]
	return len(req.Entries) == 0 && last.logPosition == positionAfter(req) && now.Sub(last.sent) < repeatInterval
}
