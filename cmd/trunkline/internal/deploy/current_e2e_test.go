//go:build e2e

package deploy

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

// A missing SSH key must not take a host's rooms away.
func TestDeploySkipsAWorkingHostOnlyOnRequest(t *testing.T) {
	for name, c := range map[string]struct {
		nodeError                    string
		isOutdated, drop, isRejected bool
	}{
		"only SSH fails":    {isRejected: true},
		"with --drop":       {drop: true},
		"its node is down":  {nodeError: "timeout"},
		"it has no backend": {isOutdated: true},
	} {
		d := partialDeployment(fleetWithout(t))
		d.Drop = c.drop
		for _, h := range d.fleet.hosts {
			h.shell = localHost(t, "", "trunkline() { echo {}; }; try_port() { echo open; }").shell
			h.status.Cluster = admin.ClusterStatus{Cluster: "game", Nodes: []admin.NodeStatus{{NodeID: "fra-1"}, {NodeID: "fra-2", Error: c.nodeError}}}
			if c.isOutdated {
				h.status.CurrentNodes = []string{"fra-1", "fra-3"}
			}
		}
		if err := d.checkPartial(); (err != nil) != c.isRejected || err != nil && !strings.Contains(err.Error(), "--drop") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
