package cluster

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/distance"
)

// worthMoving is how much faster a room's creation must be under a leader in another region before Costs names that region as the best.
// Without this margin, jitter would keep changing the advice.
const worthMoving = 5 * time.Millisecond

// RegionCost predicts how long the creation of a room would take if the leader were in Region.
type RegionCost struct {
	Region string
	// NewRoom is how long a new room would wait if this region led: one round trip to the leader, averaged over the regions with a live
	// node, plus one from the leader to its quorum. It is valid if Known is set, which needs a live node in the region and a measurement
	// of all those round trips.
	NewRoom time.Duration
	Known   bool
}

// Costs predicts for each of the cluster's regions, sorted by name, how long a new room would wait if that region led. best is the region
// with the shortest wait, or "" if none is known. The leader's region stays the best unless another saves about 5 ms or more.
func (r LeaderRegion) Costs() (costs []RegionCost, best string) {
	n := r.node
	members := n.Members()
	model := costModel{distances: n.Loads.Distances(), peers: peersOf(members), maxVoters: n.cfg.MaxVoters}
	model.leader, _ = n.Leader()
	leading, _ := n.table.NodeInfo(model.leader)

	lowest := time.Hour
	for _, region := range regionsOf(members) {
		cost, known := model.newRoom(region)
		costs = append(costs, RegionCost{region, cost, known})
		if region == leading.Region {
			cost -= worthMoving
		}
		if known && cost < lowest {
			best, lowest = region, cost
		}
	}
	return costs, best
}

// peersOf converts each member that has a Raft replica to one consensus.Peer, with the node's ID in place of a server ID, and sorts them
// by that ID. Every live member counts as caught up.
func peersOf(members []Member) []consensus.Peer {
	byNode := map[string]consensus.Peer{}
	for _, m := range members { // a node's newest lease comes last
		if live := m.Status == "live"; m.Role == "voter" || m.Role == "non-voter" {
			byNode[m.Node] = consensus.Peer{ID: m.Node, Voter: m.Role == "voter", Region: m.Region, Live: live, CaughtUp: live}
		}
	}
	return slices.SortedFunc(maps.Values(byNode), func(a, b consensus.Peer) int { return cmp.Compare(a.ID, b.ID) })
}

// costModel holds the nodes and the round trips between regions, to predict how long a room's creation takes under another leader.
type costModel struct {
	distances distance.Map
	peers     []consensus.Peer
	leader    string
	maxVoters int
}

// newRoom predicts how long the creation of a room would take if the leader were in the given region: the average round trip from the
// live regions to that leader, plus the round trip from the leader to its quorum. known is false if the region has no live node, a round
// trip is not measured, or no majority of the voters would be live.
func (m costModel) newRoom(region string) (_ time.Duration, known bool) {
	var successor consensus.Peer
	toLeader := map[string]time.Duration{}
	for _, p := range m.peers {
		if !p.Live {
			continue
		}
		if p.Region == region && !successor.Voter {
			successor = p
		}
		toLeader[p.Region], known = m.distances.Between(p.Region, region)
		if !known {
			return 0, false
		}
	}
	if successor.ID == "" {
		return 0, false
	}

	var sum time.Duration
	for _, roundTrip := range toLeader {
		sum += roundTrip
	}

	voters := consensus.VotersUnder(m.peers, m.leader, successor, m.maxVoters)
	var toVoters []time.Duration
	for _, v := range voters {
		if v.Live {
			toVoters = append(toVoters, toLeader[v.Region])
		}
	}
	if len(toVoters) <= len(voters)/2 {
		return 0, false
	}

	// A commit waits for the nearest majority of the voters, so the farthest voter of that majority decides its time.
	slices.Sort(toVoters)
	return sum/time.Duration(len(toLeader)) + toVoters[len(voters)/2], true
}
