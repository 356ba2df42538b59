//go:build e2e

package cluster_test

import (
	"crypto/ed25519"
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
)

// A crash loop leaves one open lease and one key per start. The node must still be able to start.
func TestNodeStartsAfterACrashLoop(t *testing.T) {
	clustertest.Bubble(t, nodeStartsAfterACrashLoop)
}

func nodeStartsAfterACrashLoop(t *testing.T) {
	c := clustertest.Form(t, 1)
	n := c.Node("n1")
	key := make(ed25519.PublicKey, ed25519.PublicKeySize)
	for i := range placement.MaxKeys {
		if err := n.Get().PutKey(t.Context(), fmt.Sprintf("n1.%d", i+1), key); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			n.Restart().WaitJoined()
		}
	}
	for {
		r, err := cluster.OpenLease(t.Context(), n.Get())
		if err != nil {
			t.Fatal(err)
		}
		if r.Outcome == placement.Full {
			break
		}
	}
	if err := n.Restart().WaitJoined().PutKey(t.Context(), "n1.5000", key); err != nil {
		t.Error(err)
	}
	if _, ok := n.Get().Key("n1.1"); !ok {
		t.Error("the key of the first run is missing")
	}
}
