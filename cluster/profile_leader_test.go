package cluster

import (
	"errors"
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
)

// SetStateProfile changes the profile in the node's state file only.
func SetStateProfile(n *Node, profile uint8) error {
	return n.state.update(func(s *nodeState) { s.Cluster.Profile = profile })
}

// Proves rule 1.11.
func TestProfileLimitsTheLeaseOfANodeThatIsBehind(t *testing.T) {
	n := startNode(t, Config{Profile: placement.MultiRegion})
	renew := func(profile uint8) error {
		_, err := n.leader.handleRenew(t.Context(), n.gate.selfPeer(), renewRequest{Lease: n.LeaseID(), Server: n.state.get().Server, Profile: profile})
		return err
	}
	if err := errors.Join(renew(placement.MultiRegion), outcomeError(n.commit(t.Context(), &placement.SetProfile{Profile: placement.OneRegion}))); err != nil {
		t.Fatal(err)
	}
	if long, short := renew(placement.MultiRegion), renew(placement.OneRegion); !errors.Is(long, ErrNoLeader) || short != nil {
		t.Errorf("a long renewal: %v; a short renewal: %v", long, short)
	}
}
