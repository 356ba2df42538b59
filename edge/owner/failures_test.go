package owner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestWhichFailureIsNews(t *testing.T) {
	first := failure{7, 1, wire.HandlerEvery}
	for name, c := range map[string]struct {
		hasEnded bool // the proposal of the first
		after    time.Duration
		second   failure
		want     bool
	}{
		"another room":                     {false, 0, failure{8, 1, wire.HandlerEvery}, true},
		"another handler during a commit":  {false, 0, failure{7, 1, wire.HandlerDo}, false},
		"another handler after the commit": {true, 0, failure{7, 1, wire.HandlerDo}, true},
		"the same, soon":                   {true, failureRepeatInterval / 2, first, false},
		"the same, later":                  {true, 2 * failureRepeatInterval, first, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := failureReports{inFlight: map[wire.RoomID]chan struct{}{}, recent: map[failure]bool{}}
			r.begin(first)
			if c.hasEnded {
				r.finish(first.room)
			}
			time.Sleep(c.after)
			if got := r.begin(c.second); got != c.want {
				t.Errorf("%s: news %v, want %v", name, got, c.want)
			}
		})
	}
}
