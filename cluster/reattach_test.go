package cluster

import (
	"errors"
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Level 1 lacks the commands that check the order, so a cluster accepts late changes until its upgrade is complete.
func TestLateChangesOfAnEarlierTunnelAreRejectedFromLevelTwo(t *testing.T) {
	for level, want := range map[uint16]error{1: nil, 2: placement.ErrStale} {
		l := startNode(t, Config{Level: level})
		register := func(attempt wire.Gen) (placement.Attached, error) {
			return l.Register(t.Context(), placement.RegisterRequest{App: app, BackendName: "a", Native: true, Incarnation: [16]byte{1}, Attempt: attempt})
		}
		first, err := register(1)
		l.must(err)
		room, err := l.Create(t.Context(), placement.CreateRequest{App: app})
		l.must(err)
		_, err = register(3)
		l.must(err)
		if _, err := register(2); !errors.Is(err, want) {
			t.Errorf("level %d: the late registration returned %v, want %v", level, err, want)
		}
		if err := l.ReleaseAttached(t.Context(), app, room.Room, room.Epoch, first.Gen); !errors.Is(err, want) {
			t.Errorf("level %d: the late release returned %v, want %v", level, err, want)
		}
	}
}
