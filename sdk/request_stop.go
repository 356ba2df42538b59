package sdk

import (
	"context"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file lets requests finish before their room or tunnel ends.

const (
	// finishTimeout is how long a move, a shutdown or a failed room waits for the responses that have begun. It is short, because
	// the sessions wait too. Before that, the node has already waited for up to BackendConfig.FinishWithin.
	finishTimeout = 3 * time.Second
	finishPoll    = 5 * time.Millisecond
	// roundTripTimeout is how long a tunnel that ends waits for its node to confirm the last responses.
	roundTripTimeout = time.Second
)

// FinishRequests begins the backend's stop, and waits up to BackendConfig.FinishWithin for its HTTP requests. The backend becomes
// Degraded. Its rooms keep running, and those without a slow request may move. Afterwards, new requests wait for the next backend.
//
// [Backend.Run] calls FinishRequests when its context ends. If you call [Backend.StopMessages], call FinishRequests first, because it has
// no effect afterwards.
func (b *Backend) FinishRequests() {
	att := b.attached.Load()
	if att == nil || !att.hadRequests.Load() || b.messagesStopped.Load() {
		return
	}
	att.stopAt.CompareAndSwap(nil, new(time.Now().Add(b.cfg.FinishWithin)))
	ctx, cancel := context.WithDeadline(context.Background(), *att.stopAt.Load())
	defer cancel()
	att.tun.PrepareStop(ctx)
}

// lastWait returns how long requests may still take in the last phase of a stop, during which the sessions wait. That is what remains of
// BackendConfig.FinishWithin, but at most finishTimeout.
func (att *attachment) lastWait() time.Duration {
	if end := att.stopAt.Load(); end != nil {
		return min(finishTimeout, time.Until(*end))
	}
	return min(finishTimeout, att.b.cfg.FinishWithin)
}

// isStopping reports whether the backend has begun its stop.
func (att *attachment) isStopping() bool {
	return att.stopAt.Load() != nil || att.b.messagesStopped.Load()
}

// interrupt ends those of a room's begun requests that need no time to finish: a GET or HEAD that has sent nothing, which the node repeats,
// and an event stream, which the client reopens. If all is true, that applies to every begun request. If cut is false, interrupt leaves
// them open until their tunnel ends. It reports whether no request needs more time, and only then refuses those that have not begun.
func (rs *roomRequests) interrupt(all, cut bool) (done bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()

	done = true
	for x := range rs.open {
		if x.state != exchangeBegun {
			continue
		}
		if needsTime := !all && !x.endless && (!x.readOnly || x.sent > 0); needsTime {
			done = false
		} else if cut {
			x.endLocked(wire.CodeUndelivered)
		}
	}

	if done { // refuse the requests that have not begun only now, because the node would send them back to this backend
		for x := range rs.open {
			if x.state != exchangeBegun {
				x.endLocked(wire.CodeUnhandled)
			}
		}
	}
	return done
}

// finishForRelease waits for a released room's requests to finish, and cuts the rest off after the timeout. Once a session or a new request
// waits for the room, it waits for at most finishTimeout more.
func (rs *roomRequests) finishForRelease(timeout time.Duration, sessions *roomSessions) {
	deadline := time.Now().Add(timeout)
	for time.Now().Before(deadline) && !rs.delaysClients(sessions) {
		done := rs.interrupt(false, true)
		if done {
			break
		}
		time.Sleep(finishPoll)
	}
	finishRequests([]*roomRequests{rs}, min(finishTimeout, time.Until(deadline)), true)
}

func (rs *roomRequests) delaysClients(sessions *roomSessions) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.waiting > 0 || len(sessions.open) > 0
}

// finishRequests waits until the requests of the rooms have finished, and interrupts at once those that need no time. After the timeout,
// it interrupts the rest. It passes cut on to interrupt, and overwrites the slice rooms.
func finishRequests(rooms []*roomRequests, timeout time.Duration, cut bool) {
	for deadline := time.Now().Add(timeout); ; time.Sleep(finishPoll) {
		late := time.Now().After(deadline)
		rooms = slices.DeleteFunc(rooms, func(rs *roomRequests) bool { return rs.interrupt(late, cut) })
		if len(rooms) == 0 {
			return
		}
	}
}

// finishRequests gives the open requests of all rooms up to timeout to finish, on a tunnel that refuses new ones and is about to end. It
// then waits for one round trip, or at most roundTripTimeout, so that the requests on their way are refused too, and the node knows that
// it can repeat them. It does nothing if the tunnel has never had a request.
func (att *attachment) finishRequests(timeout time.Duration, cut bool) {
	if !att.hadRequests.Load() {
		return
	}

	var rooms []*roomRequests
	for _, r := range att.b.allRooms() {
		rooms = append(rooms, &r.requests)
	}
	finishRequests(rooms, timeout, cut)

	ctx, cancel := context.WithTimeout(context.Background(), roundTripTimeout)
	defer cancel()
	_ = att.tun.Probe(ctx) // the tunnel closes in any case
	att.tun.Flush()
}
