package clustertest

import (
	"sync"
	"testing"
)

// A revoked node exits on its own, also while the test inspects the cluster.
func TestNodeMayStopWhileItsTableIsRead(t *testing.T) {
	Bubble(t, func(t *testing.T) {
		c := Form(t, 1)
		n := c.Node("n1")
		process := n.proc.Load()
		var stops sync.WaitGroup
		defer stops.Wait()
		stops.Go(func() {
			for range 100_000 {
				n.proc.Store(nil)
				n.proc.Store(process)
			}
		})
		for range 10_000 {
			if table, ok := c.Tables()[n.Name]; ok && table != process.node.Load().Table() {
				t.Fatal("a running node has another table")
			}
		}
	})
}
