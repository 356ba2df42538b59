package agent

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOneUnluckyStartPausesAnAgentBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b buildHealth
		b.started()
		b.failed()
		if b.isPaused() {
			t.Error("a failure has paused the agent without a proof")
		}
		if pause := b.startedElsewhere(time.Second); pause != unluckyPause || !b.isPaused() {
			t.Errorf("the pause is %v", pause)
		}
		time.Sleep(unluckyPause)
		if b.isPaused() {
			t.Error("the pause has not ended")
		}
		b.started()
		if pause := b.startedElsewhere(time.Second); pause != 0 {
			t.Errorf("a proof from before the last start has caused a pause of %v", pause)
		}
	})
}

func TestBrokenAgentMakesShortTrialsUntilItIsRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b buildHealth
		b.failed()
		if pause := b.startedElsewhere(time.Second); pause != brokenPause {
			t.Errorf("the pause is %v", pause)
		}
		time.Sleep(brokenPause)
		if b.isPaused() {
			t.Error("the agent gets no room for a trial")
		}
		if timeout := b.beginStart(time.Hour); timeout != 2*time.Second+trialMargin || !b.isPaused() {
			t.Errorf("the trial may take %v, or further rooms come meanwhile", timeout)
		}
		wasBroken := b.started()
		if timeout := b.beginStart(time.Hour); !wasBroken || timeout != time.Hour || b.isPaused() {
			t.Errorf("the repaired agent is paused, or a start may take only %v", timeout)
		}
	})
}
