package cluster_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// rotateSecret replaces the primary secret with next, or with a new secret if next is nil.
func rotateSecret(t *testing.T, n *clustertest.Node, next *trust.Secret) {
	t.Helper()
	old := n.Keys().Primary().ID()
	id, err := n.Get().Rotation.Add(t.Context(), next)
	testenv.Check(t, err)
	testenv.Check(t, n.Get().Rotation.Use(t.Context(), id))
	testenv.Check(t, n.Get().Rotation.Drop(t.Context(), old))
}

func TestNodeThatMissedARotationReportsItsDroppedSecret(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		c.SeparateKeyFiles = true
		for _, name := range []string{"n1", "n2", "n3"} {
			waitReady(c, c.Add(name, "eu").Start())
		}
		leader, late := c.Leader(), c.Follower()
		late.Kill()
		c.WaitUntil("the lease has ended", func() bool { return len(leader.Get().Table().Leases()) == 2 })
		rotateSecret(t, leader, nil)

		late.Start().WaitJoined()
		if err := late.Get().CheckSecret(); err == nil || !strings.Contains(err.Error(), "copy the key file") {
			t.Errorf("the node with the dropped secret reports %v", err)
		}
		for _, n := range c.All() {
			if err := n.Get().CheckSecret(); n != late && err != nil {
				t.Errorf("%s: %v", n.Name, err)
			}
		}
	})
}

func TestDroppedSecretCanBeUsedAgain(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader()
		first := n.Keys().Primary()
		rotateSecret(t, n, nil)
		rotateSecret(t, n, &first)
		testenv.Check(t, n.Get().CheckSecret())
	})
}

func TestRestoreReportsNoDroppedSecretAsUnreadable(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader()
		rotateSecret(t, n, nil)
		snapshot, keyFile := backUp(t, n)
		n.Crash()
		report, err := cluster.RestoreSnapshot(cluster.RestoreConfig{DataDir: n.Dir, KeyFile: keyFile}, bytes.NewReader(snapshot))
		if err != nil || report.Unreadable != nil {
			t.Errorf("restore: %+v, %v", report, err)
		}
	})
}
