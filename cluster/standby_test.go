package cluster

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestStandbyBackendsSitOutARestart(t *testing.T) {
	var timer standbyTimer
	app, now := wire.AppID{1}, time.Now()
	standby, open := placement.Backend{App: app, Draining: true, Standby: true}, placement.Backend{App: app}
	elapse := func(d time.Duration, backends ...placement.Backend) bool {
		for range d / time.Second {
			timer.observe(backends, now)
			now = now.Add(time.Second)
		}
		return timer.allows(app, Candidates{{Draining: true, Standby: true}}, now)
	}

	for range 3 {
		elapse(time.Minute, standby, open)
		if elapse(standbyDelay-time.Second, standby, placement.Backend{App: app, Gone: true}) {
			t.Fatal("the standby backend takes over during a restart")
		}
	}
	if !elapse(time.Second, standby, placement.Backend{App: wire.AppID{2}}) {
		t.Error("the standby backend does not take over after the delay")
	}
}
