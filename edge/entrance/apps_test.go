package entrance

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 40.2.
func TestOneUnlistedAppLeavesSessionsForOthers(t *testing.T) {
	limits := AppLimits{Unlisted: 100, IsListed: func(wire.AppID) bool { return false }}
	acquire := func(app wire.AppID, room wire.RoomID) (refusal string) {
		places, refusal := limits.Acquire(app, limits.ConsumerOf(&JoinRequest{App: app, Room: room}))
		t.Cleanup(func() { limits.Release(app, places) })
		return refusal
	}
	t.Cleanup(func() {
		if limits.Len() != 0 {
			t.Errorf("%d apps still use a place", limits.Len())
		}
	})
	for room := range wire.RoomID(100) {
		acquire(app, room)
	}
	refusal := acquire(otherApp, 1)
	if refusal != "" {
		t.Error(refusal)
	}
}

func TestServerAndPlayerOfOneIDHaveSeparateLimits(t *testing.T) {
	var limits AppLimits
	if limits.ConsumerOf(&JoinRequest{User: "server"}) == limits.ConsumerOf(&JoinRequest{User: "server", Server: true}) {
		t.Error("a player named server counts against the servers' share")
	}
}
