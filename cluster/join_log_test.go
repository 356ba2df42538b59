package cluster_test

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

func TestOnlyNodeDoesNotWarnWhileItElectsItself(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		n := c.Node("n1")
		for range 10 {
			n.Crash()
			n.Start().WaitJoined()
		}

		if strings.Contains(c.Log(), "has not joined the cluster yet") {
			t.Errorf("a healthy start has warned: %s", c.Log())
		}
	})
}
