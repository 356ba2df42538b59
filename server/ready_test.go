package server

import (
	"errors"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestNodeWithADroppedSecretIsNotReady(t *testing.T) {
	n, client := startNode(t)
	keys, rotation := n.cluster.Secrets(), n.cluster.Rotation
	old := keys.Primary()
	next, err := rotation.Add(t.Context(), nil)
	testenv.Check(t, errors.Join(err, rotation.Use(t.Context(), next), rotation.Drop(t.Context(), old.ID())))
	testenv.Check(t, client.CheckHealth(t.Context()))

	// Return to the old key file, as if the node had missed the rotation.
	_, err = keys.Add(old)
	testenv.Check(t, errors.Join(err, keys.Use(old.ID())))
	if err := client.CheckHealth(t.Context()); err == nil || !strings.Contains(err.Error(), "copy the key file") {
		t.Errorf("the health check reports %v", err)
	}
	if n.status().Ready {
		t.Error("the status says that the node is ready")
	}
}
