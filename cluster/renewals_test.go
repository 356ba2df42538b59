package cluster_test

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

func TestLossAndReturnOfALeaseAreLogged(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		const lost, back = "lease has expired, so it passes no messages", "passes messages again"
		if strings.Contains(c.Log(), lost) {
			t.Fatal("a healthy node has logged the loss of its lease")
		}
		c.Partition([]string{"n1"}, []string{"n2"}, []string{"n3"})
		c.WaitUntil("each node logs the loss and its cause", func() bool {
			return strings.Count(c.Log(), lost) == 3 && strings.Count(c.Log(), "lost its quorum") == 3
		})
		c.Heal()
		c.WaitUntil("each node logs the return", func() bool { return strings.Count(c.Log(), back) == 3 })
		if count := strings.Count(c.Log(), lost); count != 3 {
			t.Errorf("three losses were logged %d times", count)
		}
	})
}
