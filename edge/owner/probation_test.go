package owner

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestProbationEndsUnlessItIsStoppedFirst(t *testing.T) {
	for _, stopped := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var p probation
			ended := false
			updates := make(chan func())
			tryAt := time.Now().Add(time.Minute)
			p.start(tryAt, func(change func()) { updates <- change }, func() { ended = true })
			change := <-updates
			if stopped { // while the timer waits for the room's lock
				p.stop()
			}
			change()
			if ended == stopped || p.isRunning() || !time.Now().Equal(tryAt) {
				t.Errorf("stopped %v: ended %v, running %v, %v early", stopped, ended, p.isRunning(), time.Until(tryAt))
			}
		})
	}
}
