package owner

import (
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
)

func TestStepsOfAPin(t *testing.T) {
	for name, c := range map[string]struct {
		state    alarmState
		isPinned bool
		want     pinStep
	}{
		"the table lacks the pin":      {alarmState{}, false, pinPropose},
		"the table has the pin":        {alarmState{}, true, pinAnswer},
		"a pin is under way":           {alarmState{pinning: make(chan struct{})}, true, pinIgnore},
		"a release is under way":       {alarmState{resting: true}, true, pinIgnore},
		"a release may remove the pin": {alarmState{restMayCommit: true}, true, pinPropose},
	} {
		c.state.rest = &placement.RestTimes{Alarm: 5000}
		if got := c.state.beginPin(c.isPinned); got != c.want || c.state.rest != nil {
			t.Errorf("%s: step %d and rest %v, want %d and none", name, got, c.state.rest, c.want)
		}
	}
}

func TestOnlyACommittedPinOutweighsAFailedRelease(t *testing.T) {
	for committed, want := range map[bool]pinStep{true: pinAnswer, false: pinPropose} {
		a := alarmState{restMayCommit: true}
		a.beginPin(true)
		a.endPin(committed)
		if got := a.beginPin(true); got != want {
			t.Errorf("committed %v: step %d, want %d", committed, got, want)
		}
	}
}
