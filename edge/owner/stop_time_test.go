package owner

import (
	"testing"
	"time"
)

func TestStepsOfAStop(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		kind             requestKind
		isEarly          bool
		age, left, total time.Duration
		want             stopStep
	}{
		"an early POST":                         {unrepeatable, true, 0, 20 * s, 20 * s, serveRequests},
		"an early POST, late":                   {unrepeatable, true, 16 * s, 4 * s, 20 * s, serveRequests},
		"an early POST, near the end":           {unrepeatable, true, 17 * s, 3 * s, 20 * s, pauseRequests},
		"an early POST, at the end":             {unrepeatable, true, 20 * s, 0, 20 * s, stopNow},
		"an early POST in a short stop":         {unrepeatable, true, 3 * s, 2 * s, 5 * s, serveRequests},
		"a later POST that may be quick":        {unrepeatable, false, s / 2, 19 * s, 20 * s, pauseRequests},
		"a later POST that is slow":             {unrepeatable, false, s, 18 * s, 20 * s, serveRequests},
		"a later POST in a long stop":           {unrepeatable, false, 500 * s, 11 * s, 600 * s, serveRequests},
		"a later POST, near the end":            {unrepeatable, false, 5 * s, 10 * s, 20 * s, pauseRequests},
		"an early GET":                          {repeatableGet, true, 9 * s, 11 * s, 20 * s, serveRequests},
		"an early GET leaves later POSTs time":  {repeatableGet, true, 10 * s, 10 * s, 20 * s, pauseRequests},
		"an early GET has the whole time":       {repeatableGet, true, 19 * s, s, 20 * s, pauseRequests},
		"an early GET without a successor":      {lastBackendGet, true, 16 * s, 4 * s, 20 * s, serveRequests},
		"a later GET":                           {repeatableGet, false, 2 * s, 17 * s, 20 * s, pauseRequests},
		"a later GET is repeated":               {repeatableGet, false, 3 * s, 16 * s, 20 * s, stopNow},
		"a later GET without a successor":       {lastBackendGet, false, 9 * s, 50 * s, 60 * s, pauseRequests},
		"a later GET without a successor, slow": {lastBackendGet, false, 10 * s, 49 * s, 60 * s, stopNow},
		"a long poll that may have a response":  {longPoll, true, 0, 20 * s, 20 * s, pauseRequests},
		"a long poll":                           {longPoll, true, s / 4, 19 * s, 20 * s, stopNow},
	} {
		if got := (openRequest{kind: c.kind, isEarly: c.isEarly}).step(c.age, c.left, c.total); got != c.want {
			t.Errorf("%s: step %d, want %d", name, got, c.want)
		}
	}
}
