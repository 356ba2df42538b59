package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestProcessPauseIsNotAStuckDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Replica{}
		w := watchdog{replica: r, lastCheck: time.Now()}
		r.disk.begin()
		r.progress.begin()
		time.Sleep(time.Minute)
		w.detectPause()
		if disk, stall := r.disk.stallDuration(), r.progress.stallDuration(); disk != 0 || stall != 0 {
			t.Errorf("after a pause, the disk has stalled for %v and proposals for %v", disk, stall)
		}
		for range 60 {
			time.Sleep(checkInterval)
			w.detectPause()
		}
		if disk := r.disk.stallDuration(); disk < 6*time.Second {
			t.Errorf("a write blocked for 6 s counts as %v", disk)
		}
	})
}
