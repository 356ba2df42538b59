package memnet

import (
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// wait releases the network's lock until the next change or the deadline, like sync.Cond. A zero time means no deadline.
func (n *Network) wait(changed *chans.Signal, until time.Time) {
	next := changed.Next()
	n.mu.Unlock()
	defer n.mu.Lock()
	var expired <-chan time.Time
	if !until.IsZero() {
		expired = time.After(time.Until(until))
	}
	select {
	case <-next:
	case <-expired:
	}
}

// earliest returns the earlier of two deadlines. A zero time means no deadline.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
