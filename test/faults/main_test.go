//go:build e2e

package faults

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

// The leak check ignores memberlist's probe goroutine, which can still be running after memberlist has shut down.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

// runScenario injects faults into a cluster under load, and verifies the history afterwards.
func runScenario(t *testing.T, nodes int, inject func(w *scenario)) {
	clustertest.Bubble(t, func(t *testing.T) {
		w := startScenario(t, nodes)
		w.startWorkload()
		inject(w)
		w.verify()
	})
}
