package consensus

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// A candidacy decides when this replica sends its pre-vote requests, so that voters that give up on a silent leader at the same time elect
// a new one in a single round. It only repeats and delays pre-votes. Pre-votes change no state, so it cannot affect Raft's safety.
type candidacy struct {
	isStanding func(term uint64) bool // whether this replica still wants pre-votes for the term
	timeout    func() time.Duration   // raft's current election timeout

	mu       sync.Mutex
	round    *raft.RequestPreVoteRequest // raft sends one request to all voters of a round
	earliest time.Time                   // this replica asks for no pre-vote before then
	rivals   map[string]rival            // by ID
}

// A rival is another voter's latest request for a pre-vote, with the time at which it arrived.
type rival struct {
	request raft.RequestPreVoteRequest
	askedAt time.Time
}

// noteRival saves another voter's latest pre-vote request and its time, so that hasBetterRival can compare the two replicas' logs.
func (c *candidacy) noteRival(request raft.RequestPreVoteRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rivals == nil {
		c.rivals = map[string]rival{}
	}
	c.rivals[string(request.ID)] = rival{request, time.Now()}
}

// standBack holds back this replica's pre-vote requests until d from now, so that the other voters try first.
func (c *candidacy) standBack(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.earliest = time.Now().Add(d)
}

// askForPreVote calls ask, which sends a pre-vote request to one voter. It repeats the call with growing pauses until the voter grants the
// pre-vote or has a later term, or the round is over. Raft itself asks only once in a round, but a voter refuses until it has given up on
// the leader, and a connection may be broken.
//
// askForPreVote first waits out the delay of standBack. If a rival is the better candidate, it returns a granted pre-vote only after an
// election timeout.
func (c *candidacy) askForPreVote(ctx context.Context, request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse, ask func() error) error {
	if !chans.Sleep(ctx, c.joinRound(request)) {
		return ctx.Err()
	}

	var err error
	firstPause := c.timeout() / 20
	for pause := firstPause; c.isInRound(request); pause = backoff.Next(pause, firstPause, c.timeout()/4) {
		err = ask()
		if err == nil && response.Granted && c.hasBetterRival(request) {
			chans.Sleep(ctx, c.timeout()) // if both replicas became candidates now, each would vote for itself
		}
		if err == nil && (response.Granted || response.Term > request.Term) {
			return nil
		}
		if !chans.Sleep(ctx, pause) {
			break
		}
	}
	return err
}

// joinRound makes request the current round's pre-vote request, and returns what is left of the delay that standBack has set.
func (c *candidacy) joinRound(request *raft.RequestPreVoteRequest) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.round = request
	return time.Until(c.earliest)
}

func (c *candidacy) isInRound(request *raft.RequestPreVoteRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.round == request && c.isStanding(request.Term)
}

// hasBetterRival reports whether a voter that has asked for a pre-vote within the last election timeout has a newer log than this replica's
// request shows, or the same log and a smaller ID.
func (c *candidacy) hasBetterRival(own *raft.RequestPreVoteRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, r := range c.rivals {
		order := cmp.Or(
			cmp.Compare(r.request.LastLogTerm, own.LastLogTerm), cmp.Compare(r.request.LastLogIndex, own.LastLogIndex), cmp.Compare(string(own.ID), id),
		)
		if order > 0 && time.Since(r.askedAt) < c.timeout() {
			return true
		}
	}
	return false
}

// RequestPreVote sends a pre-vote request, which the candidacy may delay and repeat.
func (t *transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return t.candidacy.askForPreVote(t.stream.ctx, args, resp, func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
}

func (r *Replica) isStanding(term uint64) bool {
	rf := r.raft.Load()
	return rf != nil && rf.State() == raft.Candidate && rf.CurrentTerm() < term
}

func (r *Replica) electionTimeout() time.Duration {
	if rf := r.raft.Load(); rf != nil {
		return rf.ReloadableConfig().ElectionTimeout
	}
	return r.cfg.Timing.Election
}
