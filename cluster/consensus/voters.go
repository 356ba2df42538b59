package consensus

import (
	"cmp"
	"slices"
)

// Peer describes a replica for PlanVoters: its ID and region, and whether it votes, is live, has caught up or is leaving.
type Peer struct {
	ID    string
	Voter bool
	// Live means that the leader has had recent raft contact with the replica.
	Live bool
	// CaughtUp means that the replica has nearly the whole log and has been stable long enough to be promoted.
	CaughtUp bool
	// Region is the node's region. It is empty until the node obtains its first lease.
	Region string
	// Leaving means that the node has asked to leave the cluster.
	Leaving bool
}

// Change is one step of a plan for the voters: the ID of a replica, and whether to promote or to demote it.
type Change struct {
	ID      string
	Promote bool
}

// PlanVoters returns a sequence of promotions and demotions. Its goal is the largest odd number of live voters, up to
// maxVoters. A dead voter is demoted after its replacement is promoted. The leader always keeps its vote.
//
// With one or two regions, replicas in the preferred region are promoted first, and the number of voters drops only if a
// replica leaves. With three or more regions, each region gets a minority of the votes, so that the cluster survives the
// loss of any one region. Spreading the votes in this way can reduce the number of voters.
//
// Every step keeps a live majority, provided that the previous steps are committed.
func PlanVoters(peers []Peer, leader, preferred string, maxVoters int) []Change {
	p := plan{leader: leader, preferred: preferred, peers: slices.Clone(peers)}
	// Sort the leader first, followed by the preferred region. IDs break ties, so the plan is deterministic.
	slices.SortFunc(p.peers, func(a, b Peer) int {
		return cmp.Or(-compareBool(a.ID == leader, b.ID == leader), -compareBool(a.Region == preferred, b.Region == preferred), cmp.Compare(a.ID, b.ID))
	})

	target := roundDownToOdd(min(max(maxVoters, 1), p.count(func(q *Peer) bool { return q.Live && !q.Leaving })))
	if most := p.maxBalancedVoters(target); most >= 3 {
		p.spread = true
		target = most
	}

	p.shrink(target)
	p.replaceDead()
	p.grow(target)
	p.demoteLeaving(target)
	if p.spread {
		p.balance()
		p.shrink(target)
	} else {
		p.preferRegion(target)
	}
	return p.steps
}

type plan struct {
	leader, preferred string
	spread            bool // each region must hold a minority of the votes
	peers             []Peer
	steps             []Change
}

// maxBalancedVoters returns the largest odd number of voters, up to limit, that can be chosen without giving any region a
// majority. It returns 1 if there is no such number.
func (p *plan) maxBalancedVoters(limit int) int {
	live := map[string]int{}
	for _, q := range p.peers {
		if q.Live && !q.Leaving && q.Region != "" {
			live[q.Region]++
		}
	}

	for ; limit >= 3; limit -= 2 {
		voters := 0
		for _, n := range live {
			voters += min(n, limit/2)
		}
		if voters >= limit {
			break
		}
	}
	return limit
}

// liveVotersIn counts a region's live voters, except those that are leaving, as they would be after the plan's steps so far.
func (p *plan) liveVotersIn(region string) int {
	return p.count(func(q *Peer) bool { return q.Voter && q.Live && !q.Leaving && q.Region == region })
}

// regionVotes returns the number of live voters in a peer's region, which ranks the peer for promotion or demotion. If the plan does not
// spread the votes over regions, it returns 0 for all peers.
func (p *plan) regionVotes(q *Peer) int {
	if !p.spread {
		return 0
	}
	return p.liveVotersIn(q.Region)
}

func roundDownToOdd(n int) int { return max(n-1+n%2, 1) }

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (p *plan) count(want func(*Peer) bool) (n int) {
	for i := range p.peers {
		if want(&p.peers[i]) {
			n++
		}
	}
	return n
}

func (p *plan) remainingVoters() int {
	return p.count(func(q *Peer) bool { return q.Voter && !q.Leaving })
}

func isCandidate(q *Peer) bool { return !q.Voter && q.Live && q.CaughtUp && !q.Leaving }

func isDeadVoter(q *Peer) bool { return q.Voter && !q.Live && !q.Leaving }

// promote adds to the plan the promotion of one live, caught-up non-voter that satisfies want, and reports whether it did. If p.spread is
// set, it prefers the region with the fewest voters. It does nothing unless the live voters would form a majority afterwards.
func (p *plan) promote(want func(*Peer) bool) bool {
	all := p.count(func(q *Peer) bool { return q.Voter }) + 1
	live := p.count(func(q *Peer) bool { return q.Voter && q.Live }) + 1
	if live < all/2+1 {
		return false
	}
	var first *Peer
	for i := range p.peers {
		if q := &p.peers[i]; isCandidate(q) && want(q) && (first == nil || p.regionVotes(q) < p.regionVotes(first)) {
			first = q
		}
	}
	return p.addStep(first, true)
}

// addStep adds the promotion or demotion of q to the plan, and sets q.Voter to match. It returns false if q is nil.
func (p *plan) addStep(q *Peer, promote bool) bool {
	if q == nil {
		return false
	}
	q.Voter = promote
	p.steps = append(p.steps, Change{q.ID, promote})
	return true
}

// demote adds to the plan the demotion of one voter that satisfies want, and reports whether it did. If p.spread is set, it prefers the
// region with the most voters. It preserves a live majority and never demotes the leader.
func (p *plan) demote(want func(*Peer) bool) bool {
	all := p.count(func(q *Peer) bool { return q.Voter }) - 1
	live := p.count(func(q *Peer) bool { return q.Voter && q.Live })

	var last *Peer
	for i := len(p.peers) - 1; i >= 0; i-- {
		q := &p.peers[i]
		if !q.Voter || q.ID == p.leader || !want(q) {
			continue
		}
		if q.Live && live-1 < all/2+1 || live < all/2+1 {
			continue
		}
		if last == nil || p.regionVotes(q) > p.regionVotes(last) {
			last = q
		}
	}
	return p.addStep(last, false)
}

func anyPeer(*Peer) bool { return true }

func (p *plan) replaceDead() {
	for p.count(isDeadVoter) > 0 && p.promote(anyPeer) {
		if !p.demote(isDeadVoter) {
			return
		}
	}
}

// grow plans promotions until there are target voters, not counting leaving ones. It stops early if too few candidates remain to reach the
// next odd number, or if a promotion would leave no live majority.
func (p *plan) grow(target int) {
	for n := p.remainingVoters(); n < target; n = p.remainingVoters() {
		need := 1 + n%2
		if p.count(isCandidate) < need {
			return
		}
		for range need {
			if !p.promote(anyPeer) {
				return
			}
		}
	}
}

// demoteLeaving plans the demotion of the voters that are leaving. If that would cost the live majority, it demotes dead voters first.
// If a replica is leaving and the remaining voter count is even and exceeds target, it demotes one more voter, preferably a dead one.
func (p *plan) demoteLeaving(target int) {
	leaving := func(q *Peer) bool { return q.Leaving }
	// left records that a leaving replica has lost its vote. That may be so from the start, because a previous leader may have demoted it.
	left := p.count(func(q *Peer) bool { return q.Leaving && !q.Voter }) > 0
	for p.demote(leaving) || p.count(func(q *Peer) bool { return q.Voter && q.Leaving && q.ID != p.leader }) > 0 && p.demote(isDeadVoter) {
		left = true
	}
	if n := p.remainingVoters(); left && n%2 == 0 && n > target {
		_ = p.demote(isDeadVoter) || p.demote(anyPeer)
	}
}

// preferRegion replaces the live voters of other regions, except the leader, with candidates from the preferred region, one by one. It
// does nothing while there are fewer than target voters.
func (p *plan) preferRegion(target int) {
	inPreferred := func(q *Peer) bool { return q.Region == p.preferred }
	elsewhere := func(q *Peer) bool { return !inPreferred(q) && q.Live && q.ID != p.leader }
	if p.remainingVoters() < target {
		return
	}
	for p.count(func(q *Peer) bool { return q.Voter && elsewhere(q) }) > 0 && p.promote(inPreferred) && p.demote(elsewhere) {
	}
}

// balance plans to move votes, one by one, out of any region whose live voters hold at least half of all votes. Each vote goes to a
// candidate whose region still has less than half of the votes afterwards. balance stops when there is no such candidate.
func (p *plan) balance() {
	most := (p.remainingVoters() - 1) / 2
	overLimit := func(q *Peer) bool { return q.Live && p.liveVotersIn(q.Region) > most }
	underLimit := func(q *Peer) bool { return p.liveVotersIn(q.Region) < most }
	for p.count(func(q *Peer) bool { return q.Voter && overLimit(q) }) > 0 && p.promote(underLimit) && p.demote(overLimit) {
	}
}

// shrink demotes voters, dead ones first, until only target remain. It does nothing unless p.spread is set and at least three regions have
// live voters.
func (p *plan) shrink(target int) {
	regions := map[string]bool{}
	for _, q := range p.peers {
		if q.Voter && q.Live && !q.Leaving {
			regions[q.Region] = true
		}
	}
	for p.spread && len(regions) >= 3 && p.remainingVoters() > target && (p.demote(isDeadVoter) || p.demote(anyPeer)) {
	}
}
