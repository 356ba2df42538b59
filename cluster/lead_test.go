package cluster_test

import (
	"testing"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

// TestLeasesEndWhileVotersCannotBeChanged: a change of the servers that hangs must not keep dead leases alive.
func TestLeasesEndWhileVotersCannotBeChanged(t *testing.T) {
	clustertest.Bubble(t, leasesEndWhileVotersCannotBeChanged)
}

func leasesEndWhileVotersCannotBeChanged(t *testing.T) {
	c := clustertest.Form(t, 3)
	c.Voters(3)
	leader, n := c.Leader(), c.Follower()
	defer cluster.LockServers(leader.Get())()
	lease := n.Get().Node()
	n.Kill()
	c.Until("its lease is over", func() bool {
		_, open := leader.Get().Table().Lease(lease)
		return !open
	})
}
