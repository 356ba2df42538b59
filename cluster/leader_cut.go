package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
)

// cutWatch transfers the leadership if this leader is cut off from another region that another voter still reaches. That region's
// nodes would otherwise lose their leases, and its players would have to use other regions. A single node that loses the leader needs
// no such help, because its region has other nodes.
type cutWatch struct{ leader *Leader }

// run looks for a cut-off region until the term's ctx ends, and transfers the leadership to a voter that reaches such a region.
func (w cutWatch) run(ctx context.Context) {
	l := w.leader
	for chans.Sleep(ctx, leaseCheckInterval) {
		heard, cutOff := w.survey()
		if len(cutOff) == 0 {
			continue
		}

		successor, region := w.findSuccessor(ctx, heard, cutOff)
		if successor == "" {
			continue
		}

		// Wait for a round trip, and skip the transfer if this leader now hears from the region. A region that is just back from a pause or
		// a partition may have answered the successor first.
		chans.Sleep(ctx, l.state.times().RoundTrip)
		if _, cutOff := w.survey(); cutOff[region] == nil || ctx.Err() != nil {
			continue
		}

		l.log.Warn("this leader does not reach a region that another voter reaches; transferring leadership", "region", region, "peer", nodeOf(successor))
		if err := l.replica().TransferLeadership(ctx, successor); err != nil && ctx.Err() == nil {
			l.log.Warn("leadership transfer failed", "err", err)
		}
		chans.Sleep(ctx, checkInterval) // a transfer blocks proposals
	}
}

// survey returns the nodes that this leader hears from. cutOff lists, by region, the nodes of the other regions in which it hears from
// none. It ignores the nodes that have no replica or were stopped on request.
func (w cutWatch) survey() (heard []string, cutOff map[string][]string) {
	l := w.leader
	cutOff = map[string][]string{}
	serverOf := map[string]string{}
	for _, s := range l.replica().Servers() {
		serverOf[nodeOf(s.ID)] = s.ID
	}

	heardRegions := []string{l.cfg.Region}
	for node, lease := range l.peers.Leases() {
		switch {
		case serverOf[node] == "" || l.roster.stoppedOnRequest(lease):
		case w.hears(lease, serverOf[node]):
			heard = append(heard, node)
			heardRegions = append(heardRegions, lease.Region)
		default:
			cutOff[lease.Region] = append(cutOff[lease.Region], node)
		}
	}

	for _, region := range heardRegions {
		delete(cutOff, region)
	}
	return heard, cutOff
}

// hears reports whether a node has recently answered this leader's Raft messages or renewed its lease. Either is enough, because packet
// loss seldom silences both at once. A node whose lease the leader does not track yet also counts as heard.
func (w cutWatch) hears(lease placement.Lease, server string) bool {
	l := w.leader
	r := l.replica()
	now := l.cfg.Now()
	limit := max(r.Timing().Heartbeat*2/3, l.state.times().Renew)
	sinceRenewal, isTracked := l.granter.sinceRenewal(lease.ID, now)
	return !isTracked || sinceRenewal < limit || now.Sub(r.LastAck(server)) < limit
}

// findSuccessor asks the other voters in parallel which nodes they reach, except voters that are draining or not in heard. It returns the
// first to answer that it reaches all nodes in heard and a cut-off region, along with that region, or "" if none does so in time.
func (w cutWatch) findSuccessor(ctx context.Context, heard []string, cutOff map[string][]string) (successor, region string) {
	l := w.leader
	ctx, cancel := context.WithTimeout(ctx, 2*reachTimeout)
	defer cancel()

	var calls sync.WaitGroup
	var first sync.Once
	for _, voter := range slices.DeleteFunc(l.otherVoters(), w.cannotLead(heard)) {
		calls.Go(func() {
			node := nodeOf(voter.ID)
			reached, _ := methodReach.Call(ctx, l.roster.client, l.roster.addrOf(node), node, struct{}{})
			if regained, found := regainedRegion(reached, heard, cutOff); found {
				first.Do(func() { successor, region = voter.ID, regained })
				cancel()
			}
		})
	}
	calls.Wait()
	return successor, region
}

func (w cutWatch) cannotLead(heard []string) func(consensus.Server) bool {
	return func(s consensus.Server) bool {
		return !slices.Contains(heard, nodeOf(s.ID)) || w.leader.roster.isPeerDraining(nodeOf(s.ID))
	}
}

// regainedRegion returns a region of cutOff that has a node in reached, the nodes that a possible successor of the leader reaches. found
// is false if there is no such region, or if reached lacks any node in heard, the nodes that the leader hears from.
func regainedRegion(reached, heard []string, cutOff map[string][]string) (region string, found bool) {
	isReached := func(node string) bool { return slices.Contains(reached, node) }
	if slices.ContainsFunc(heard, func(node string) bool { return !isReached(node) }) {
		return "", false
	}
	for region, nodes := range cutOff {
		if slices.ContainsFunc(nodes, isReached) {
			return region, true
		}
	}
	return "", false
}
