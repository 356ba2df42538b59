package sdk

import (
	"cmp"
	"slices"
	"time"
)

// This file reorders a room's waiting events when a tick is due, so that one user's messages delay neither the ticks nor the other users.

const (
	// fairAfter is how long a worker must have been busy before its users' messages take turns, instead of running in order of arrival.
	fairAfter = 250 * time.Millisecond
	// maxUserBacklog is the number of turns that an unreliable message may wait for. Beyond it, the message is dropped.
	maxUserBacklog = 64
	// tickYield divides a tick's duration to give the time that other events get before the next tick overtakes them.
	tickYield = 10
)

// takeBacklog empties the inbox, and returns a new batch with the events of rest followed by the inbox's. The caller holds Room.mu.
func (in *inbox) takeBacklog(rest batch) batch {
	all := batch{events: make([]event, 0, len(rest.events)+len(in.events))}
	for _, b := range []batch{rest, in.batch} {
		for _, e := range b.events {
			if isObsolete(e) {
				continue
			}
			payload := b.arena[e.from:e.to]
			e.from, e.to = len(all.arena), len(all.arena)+len(payload)
			all.events = append(all.events, e)
			all.arena = append(all.arena, payload...)
		}
	}
	in.batch = in.emptied()
	in.carried = len(all.events)
	return all
}

// reorder moves the ticks to the front. If takesTurns is set, it also interleaves the users' messages. Each user's events keep their order,
// and only ticks and messages overtake anything.
func (b *batch) reorder(takesTurns bool) {
	var lastTurn int32
	turns := map[string]int32{}
	for i := range b.events {
		e := &b.events[i]
		switch {
		case e.kind == evTick:
			e.turn = -1
		case takesTurns && (e.kind == evData || e.kind == evUnreliable):
			e.turn = turns[e.session.payer()] + 1
		default:
			e.turn = lastTurn
		}
		lastTurn = max(lastTurn, e.turn)
		if takesTurns && e.session != nil {
			turns[e.session.payer()] = e.turn
		}
	}

	b.events = slices.DeleteFunc(b.events, func(e event) bool { return e.kind == evUnreliable && e.turn > maxUserBacklog })
	slices.SortStableFunc(b.events, func(x, y event) int { return cmp.Compare(x.turn, y.turn) })
}

// payer returns the name under which a session's messages take turns. Anonymous clients take turns separately.
func (s *Session) payer() string {
	if s.client.User != "" {
		return s.client.User
	}
	return string(s.client.ID[:])
}
