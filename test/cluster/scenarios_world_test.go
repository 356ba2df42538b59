//go:build e2e

package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
)

// A layout says where the hosts of a rig are.
type layout struct {
	voters     []string
	nonVoter   string
	others     []string
	distant    bool
	firstRound time.Duration // an election that takes longer has probably had a split vote
}

var (
	inOneRegion = layout{oneRegion, "n4:us", []string{"b1", "b2", "b3", "clients", "spare:us"}, false, electionLimit}
	// The clients are between the other regions, and start at all three nodes.
	acrossTheWorld = layout{threeRegions, "n4:iad", []string{"b1:fra", "b2:iad", "b3:syd", "clients:iad", "spare:fra"}, true, 5 * time.Second}
)

// nodesOf returns the hosts of a scenario's nodes.
func (l layout) nodesOf(spec faultScenario) []string {
	if spec.nonVoter {
		return append(slices.Clone(l.voters), l.nonVoter)
	}
	return l.voters
}

// TestWorldScenarios runs the scenarios with a node and a backend in each of three regions.
func TestWorldScenarios(t *testing.T) {
	runWithProcesses(t, acrossTheWorld, func(spec faultScenario) bool { return spec.world })
}

// spreadOut applies the distances of the world, and the profile that they need.
func (r *rig) spreadOut() {
	r.world.Players = []*faultnet.Host{r.net.Host("clients")}
	r.setLoss(0)
	r.nodes.AddFlags("--profile", "multi-region")
}

// limitInLayout converts a limit of I5, which is written for one region. The timeouts of the profile multi-region are up to twice as long,
// and a client or backend needs four round trips to resume at another node.
func (r *rig) limitInLayout(limit time.Duration) time.Duration {
	if !r.layout.distant || limit == 0 {
		return limit
	}
	return 2*limit + 4*r.world.RoundTrip(faultnet.FRA, faultnet.SYD)
}
