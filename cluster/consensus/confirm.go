package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// confirmInterval is how often ConfirmLeadership checks whether a majority of the voters has answered.
const confirmInterval = 10 * time.Millisecond

// ConfirmLeadership waits for proof that no leader of a later term was elected before the call. It returns ErrNotLeader once
// this replica does not lead term. The caller must have committed an entry in term.
//
// The proof is a majority of voters that have answered, in term, requests that were sent after the call began. A later leader needs
// the vote of one of those voters, and a voter leaves term before it votes. Raft sends and answers heartbeats outside the goroutine
// that writes the log, so the proof needs no disk. Raft's VerifyLeader would wait for that goroutine, and would also count non-voters
// and earlier requests.
//
// The majority is counted in the latest configuration. Raft changes one voter at a time, so that majority overlaps every majority of
// the previous and the next configuration. A leadership transfer is an election like any other.
func (r *Replica) ConfirmLeadership(ctx context.Context, term uint64) error {
	r.leaders.Record(term, r.cfg.Now())
	round := r.answers.nextRound()
	for {
		confirmed := r.answers.confirm(r.Servers(), r.cfg.ID, term, round)
		if !r.IsLeader() || r.Term() != term { // this check is the leader's own answer
			return ErrNotLeader
		}
		if confirmed {
			return nil
		}

		select {
		case <-time.After(confirmInterval):
		case <-r.stopped:
			return ErrNotLeader
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// answerTracker records the latest request that each follower has answered, for ConfirmLeadership. Each request and each confirmation
// takes the next number of a counter, its round, which orders them without a clock.
type answerTracker struct {
	mu     sync.Mutex
	round  uint64
	latest map[raft.ServerID]answer
}

// An answer holds the term and the round of a request that a follower has answered while it was in that term.
type answer struct{ term, round uint64 }

func (a *answerTracker) nextRound() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.round++
	return a.round
}

// expect gives a round, the next number of the counter, to a request of term, and must be called before the request is sent. The returned
// function saves that round as the follower's latest answer, if the follower has the same term and has answered no later request.
func (a *answerTracker) expect(id raft.ServerID, term uint64) (answered func(followerTerm uint64)) {
	round := a.nextRound()
	return func(followerTerm uint64) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.latest == nil {
			a.latest = map[raft.ServerID]answer{}
		}
		if followerTerm == term && round > a.latest[id].round {
			a.latest[id] = answer{term, round}
		}
	}
}

// confirm reports whether a majority of the voters has answered requests of term that were sent after round. The leader, if it is a voter,
// always counts as having answered.
func (a *answerTracker) confirm(servers []Server, leader string, term, round uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return isMajority(servers, func(id string) bool {
		last := a.latest[raft.ServerID(id)]
		return id == leader || last.term == term && last.round > round
	})
}

// isMajority reports whether match returns true for more than half of the voters among servers.
func isMajority(servers []Server, match func(id string) bool) bool {
	voters, matches := 0, 0
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		voters++
		if match(s.ID) {
			matches++
		}
	}
	return matches > voters/2
}
