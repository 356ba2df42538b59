package cluster

import (
	"errors"
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
)

// Proves rule 1.11.
func TestProfileLimitsTheLeaseOfANodeThatIsBehind(t *testing.T) {
	n := startNode(t, Config{Profile: placement.MultiRegion})
	renew := func(profile uint8) error { return renewAt(t, n, profile, placement.MaxLevel) }
	if err := renewAt(t, n, placement.MultiRegion, placement.ShortLeasesLevel-1); !errors.Is(err, ErrNoLeader) {
		t.Errorf("a renewal with the lease of a lower level: %v", err)
	}
	if err := errors.Join(renew(placement.MultiRegion), outcomeError(n.commit(t.Context(), &placement.SetProfile{Profile: placement.OneRegion}))); err != nil {
		t.Fatal(err)
	}
	if long, short := renew(placement.MultiRegion), renew(placement.OneRegion); !errors.Is(long, ErrNoLeader) || short != nil {
		t.Errorf("a long renewal: %v; a short renewal: %v", long, short)
	}
}

func renewAt(t *testing.T, n *testNode, profile uint8, level uint16) error {
	req := renewRequest{Lease: n.LeaseID(), Server: n.state.get().Server, Profile: profile, Level: level}
	_, err := n.leader.handleRenew(t.Context(), n.gate.selfPeer(), req)
	return err
}
