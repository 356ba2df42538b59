package alarms

import (
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
)

// The pause between two rounds doubles, until the app's backends have stayed as they are for maxRoundPause.
const (
	minRoundPause = time.Second
	maxRoundPause = 2 * time.Minute
)

// rounds decides when a change of an app's backends makes all its retries due. The first change does so at once. Further ones share
// later rounds, so that a backend that flaps or crashes in a loop does not keep all waiting rooms loading. A round always follows the
// last change.
type rounds struct {
	isWanted  bool // the backends have changed since the last round
	changedAt time.Time
	pause     backoff.Pause // after the last round
}

func (r *rounds) backendsChanged(now time.Time) {
	if now.Sub(r.changedAt) > maxRoundPause {
		r.pause = backoff.Pause{End: now}
	}
	r.changedAt = now
	r.isWanted = true
}

func (r *rounds) isDue(now time.Time) bool { return r.isWanted && r.pause.IsOver(now) }

func (r *rounds) begin(now time.Time) {
	r.isWanted = false
	r.pause.StartNext(now, minRoundPause, maxRoundPause)
}
