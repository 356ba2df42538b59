package alarms

import "time"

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
	pause     time.Duration // after the last round
	notBefore time.Time     // the end of that pause
}

func (r *rounds) backendsChanged(now time.Time) {
	if now.Sub(r.changedAt) > maxRoundPause {
		r.pause = 0
		r.notBefore = now
	}
	r.changedAt = now
	r.isWanted = true
}

func (r *rounds) isDue(now time.Time) bool { return r.isWanted && !now.Before(r.notBefore) }

func (r *rounds) begin(now time.Time) {
	r.isWanted = false
	r.pause = min(max(2*r.pause, minRoundPause), maxRoundPause)
	r.notBefore = now.Add(r.pause)
}
