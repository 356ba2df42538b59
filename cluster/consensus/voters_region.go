package consensus

import "slices"

// PlanVote returns the changes that give a vote to the caught-up replica with the given ID, so that it can lead, or nil if it votes already
// or cannot be promoted. If that makes the number of voters even, another loses its vote: a dead voter, one of the same region, or else one
// of the region with the most votes. The leader keeps its vote, so a single voter becomes two.
func PlanVote(peers []Peer, leader, id string) []Change {
	p := plan{leader: leader, spread: true, peers: slices.Clone(peers)}
	if !p.promote(func(q *Peer) bool { return q.ID == id }) {
		return nil
	}

	region := peers[slices.IndexFunc(peers, func(q Peer) bool { return q.ID == id })].Region
	other := func(q *Peer) bool { return q.ID != id }
	neighbor := func(q *Peer) bool { return other(q) && q.Region == region }
	if p.remainingVoters()%2 == 0 {
		_ = p.demote(isDeadVoter) || p.demote(neighbor) || p.demote(other)
	}
	return p.steps
}

// VotersUnder predicts the cluster's voters after the leadership has moved from leader to successor, and the votes have been redistributed
// to prefer the successor's region. If that leaves two voters, it returns only the successor, because the old leader gives up its vote.
func VotersUnder(peers []Peer, leader string, successor Peer, maxVoters int) []Peer {
	peers = slices.Clone(peers)
	apply := func(steps []Change) {
		for _, step := range steps {
			peers[slices.IndexFunc(peers, func(q Peer) bool { return q.ID == step.ID })].Voter = step.Promote
		}
	}

	apply(PlanVote(peers, leader, successor.ID))
	apply(PlanVoters(peers, successor.ID, successor.Region, maxVoters))

	voters := slices.DeleteFunc(peers, func(q Peer) bool { return !q.Voter })
	if len(voters) == 2 { // the old leader gives up its vote
		return []Peer{successor}
	}
	return voters
}
