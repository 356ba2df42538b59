package sdk

import (
	"time"

	"github.com/trunkline-edge/trunkline/internal/lease"
)

// This file limits how far a stored room runs ahead of its commits, in time and in bytes.

// pauseBefore blocks the room until a commit allows its next event. It reports whether it has waited.
func (c *committer) pauseBefore(e *event, now time.Time) bool {
	switch {
	case c == nil:
		return false
	case c.schedule.mustPause(now):
		return c.pauseWhile(&stallOverdueCommit, func() bool { return c.schedule.mustPause(now) })
	case c.exceedsLead(e):
		return c.pauseWhile(&stallLead, func() bool { return c.exceedsLead(e) })
	}
	return false
}

// exceedsLead reports whether e is a message whose reply could make its client send more than it can keep. One client's upload never
// stops a game that has ticks.
func (c *committer) exceedsLead(e *event) bool {
	if e.kind != evData || !c.st.uncommitted() || c.st.room.tickers.Load() > 0 {
		return false
	}
	lead := c.schedule.lead(e.session.client, e.to-e.from)
	return lead > maxLead || lead > maxLeadOverUDP && e.session.Info().Transport == "udp"
}

// pauseWhile commits the room for as long as it is ahead. It reports whether it has waited.
func (c *committer) pauseWhile(cause *stallCause, isAhead func() bool) bool {
	st := c.st
	isRunning := func() bool { return !st.abandoned && st.room.inPhase(phaseActive) }
	if !isRunning() {
		return false
	}
	defer st.room.beginStall(cause)()
	c.handleFailure(c.awaitFlight())
	for isAhead() && isRunning() && st.uncommitted() {
		time.Sleep(c.schedule.retryAt.Sub(lease.Now()))
		c.handleFailure(c.save())
	}
	return true
}
