//go:build e2e

package cluster

import (
	"os"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
)

// A layout says where the hosts of a rig are.
type layout struct {
	voters   []string
	nonVoter string
	others   []string
	distant  bool
}

var (
	inOneRegion = layout{oneRegion, "n4:us", []string{"b1", "b2", "b3", "clients", "spare:us"}, false}
	// The clients are between the other regions, and start at all three nodes.
	acrossTheWorld = layout{threeRegions, "n4:iad", []string{"b1:fra", "b2:iad", "b3:syd", "clients:iad", "spare:fra"}, true}
)

// TestWorldScenarios runs the scenarios with a node and a backend in each of three regions.
func TestWorldScenarios(t *testing.T) {
	t.Parallel()
	for _, spec := range scenarios {
		if spec.world || os.Getenv("TRUNKLINE_ALL_SCENARIOS") != "" {
			t.Run(spec.name, func(t *testing.T) { runScenario(t, spec, acrossTheWorld) })
		}
	}
}

// spreadOut applies the distances of the world, and the profile that they need.
func (r *rig) spreadOut() {
	r.world.Players = []*faultnet.Host{r.net.Host("clients")}
	r.setLoss(0)
	r.nodes.AddFlags("--profile", "multi-region")
}

// limitsInLayout returns the limits of I5, which are written for one region. The leases of the profile multi-region are
// twice as long, and a client or backend needs four round trips to resume at another node.
func (r *rig) limitsInLayout() map[string]time.Duration {
	if !r.layout.distant {
		return r.limits
	}
	limits := map[string]time.Duration{}
	for name, limit := range r.limits {
		if limit != 0 {
			limits[name] = 2*limit + 4*r.world.RoundTrip(faultnet.FRA, faultnet.SYD)
		}
	}
	return limits
}
