package usage

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestUnlistedAppsLeaveRoomForListedOnes(t *testing.T) {
	listed := wire.AppID{2: 1}
	r := &Recorder{cfg: Config{Now: time.Now, IsListed: func(id wire.AppID) bool { return id == listed }}, apps: map[wire.AppID]*app{}}
	for i := range maxApps {
		r.app(wire.AppID{byte(i), byte(i >> 8)})
	}
	if len(r.apps) != maxApps/2 {
		t.Errorf("%d unlisted apps are recorded, want %d", len(r.apps), maxApps/2)
	}
	if r.app(listed) == nil {
		t.Error("the listed app is not recorded")
	}
}
