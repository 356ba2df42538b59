package sdk

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxWaitingRequests limits the requests that wait for a room's handler or for its commit. Further ones get status 503.
	maxWaitingRequests = 1024
	// finishTimeout is how long a release or a shutdown waits for the responses that have begun.
	finishTimeout = 3 * time.Second
	finishPoll    = 5 * time.Millisecond
	// roundTripTimeout is how long a tunnel that ends waits for its node to confirm the last responses.
	roundTripTimeout = time.Second
)

// requestSet holds a room's requests.
type requestSet struct {
	room *Room

	// Guarded by room.mu.
	open    map[*exchange]*request // the requests that have not ended
	waiting int                    // number of requests in exchangeWaiting

	uncommitted atomic.Int32 // number of responses that wait for a commit
}

// openRequest registers a request on the tunnel's reader. Its body follows.
func (att *attachment) openRequest(r *Room, o *tunnel.Session) {
	q := newRequest(r, att, o)
	delete(att.inputs, o.Channel) // a room that ended without Close frames may have used the number
	att.requests[o.Channel] = q
	att.hadRequests.Store(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.name == "" {
		r.name = string(q.join.Room)
	}
	if r.requests.open == nil {
		r.requests.open = make(map[*exchange]*request)
	}
	q.up, r.requests.open[&q.exchange] = r.up, q
	if r.phase == phaseGone { // the node closes the room's channels
		q.drop()
	} else if att.refusesRequests.Load() {
		q.endLocked(wire.CodeUnhandled)
	} else if q.has(wire.RequestWake) {
		if r.alarm.reminder.woken = true; r.phase == phaseActive {
			q.answerAtOnce(http.StatusNoContent, "", "")
		}
	}
}

// answerAtOnce sends a short response without the room's worker. A whole message needs no Admit, which would block the tunnel's
// reader. The caller holds room.mu.
func (q *request) answerAtOnce(status uint16, headers, body string) {
	head := wire.ResponseHead{Flags: wire.ResponseWhole, Status: status, Headers: wire.Headers(headers)}
	q.sent++
	q.up.ToSession(q.channel, q.sent, append(head.Append(nil), body...), false)
	q.endLocked(wire.CodeNormal)
}

// receiveBody queues the request for its handler. The body keeps its credit while it waits, which limits the bytes in a room
// that hangs.
func (q *request) receiveBody(body []byte) {
	r := q.room
	r.mu.Lock()
	expected := q.state == exchangeOpened
	queued := expected && r.requests.waiting+int(r.requests.uncommitted.Load()) < maxWaitingRequests
	if queued {
		q.state, q.body = exchangeWaiting, bytes.Clone(body)
		r.requests.waiting++
	} else if q.up.Consumed(len(body)); expected {
		q.answerAtOnce(http.StatusServiceUnavailable, busyHeaders, "too many requests are waiting for the room\n")
	}
	r.mu.Unlock()
	if queued && !q.att.enqueue(r, event{kind: evRequest, request: q}, nil) {
		q.end(wire.CodeUnhandled)
	}
}

const busyHeaders = "Content-Type: text/plain; charset=utf-8\r\nRetry-After: 1\r\n"

// closedByNode cancels the request and replies to the node's Close.
func (q *request) closedByNode() {
	q.room.mu.Lock()
	if q.sent > 0 && q.room.phase != phaseGone { // the reply must follow the queued messages
		q.endLocked(wire.CodeNormal)
	}
	q.drop()
	q.room.mu.Unlock()
	q.att.tun.CloseChannel(q.channel)
}

// begin reports whether the request's handler may run. Otherwise the request has ended, or waits for the end of its room or
// tunnel, because the node would repeat it on this backend.
func (rs *requestSet) begin(q *request) bool {
	r := rs.room
	r.mu.Lock()
	defer r.mu.Unlock()
	if q.state != exchangeWaiting || r.phase != phaseActive || r.b.messagesStopped.Load() {
		return false
	}
	rs.stopWaiting(q)
	q.state = exchangeBegun
	return true
}

func (rs *requestSet) stopWaiting(q *request) {
	rs.waiting--
	q.up.Consumed(len(q.body))
}

// remove forgets a request that ends. The caller holds room.mu.
func (rs *requestSet) remove(x *exchange) {
	q := rs.open[x]
	if x.state == exchangeWaiting {
		rs.stopWaiting(q)
		q.body = nil
	}
	delete(rs.open, x)
	if len(rs.open) == 0 && !q.has(wire.RequestWake) {
		rs.room.use.lastRequestEnded()
	}
}

// dropAll cancels the requests after their tunnel or room has ended. The caller holds room.mu.
func (rs *requestSet) dropAll() {
	for x := range rs.open {
		x.drop()
	}
}

// respondAfterCommit sends the response when the room's changes so far are committed. If they never are, the request fails.
func (rs *requestSet) respondAfterCommit(q *request) {
	rs.uncommitted.Add(1)
	rs.room.commits.hurry()
	rs.room.commits.after(func(saved bool) {
		rs.uncommitted.Add(-1)
		if saved {
			q.respond()
		} else {
			q.end(wire.CodeUndelivered)
		}
	})
}

// interrupt ends the requests that need no time to finish, or all requests, and reports whether none remains. The node repeats
// a GET whose response has not begun, and the client reopens an event stream. Unless cut is set, the requests that have begun
// count as ended, but continue for as long as their tunnel.
func (rs *requestSet) interrupt(all, cut bool) (done bool) {
	rs.room.mu.Lock()
	defer rs.room.mu.Unlock()
	done = true
	for x := range rs.open {
		switch needsTime := !all && !x.endless && (!x.readOnly || x.sent > 0); {
		case x.state != exchangeBegun:
		case needsTime:
			done = false
		case cut:
			x.endLocked(wire.CodeUndelivered)
		}
	}
	if done { // an earlier refusal would only bring the requests back
		for x := range rs.open {
			if x.state != exchangeBegun {
				x.endLocked(wire.CodeUnhandled)
			}
		}
	}
	return done
}

// finishRequests interrupts all requests of the rooms, within the timeout. It modifies the slice.
func finishRequests(rooms []*Room, timeout time.Duration, cut bool) {
	for deadline := time.Now().Add(timeout); ; time.Sleep(finishPoll) {
		late := time.Now().After(deadline)
		if rooms = slices.DeleteFunc(rooms, func(r *Room) bool { return r.requests.interrupt(late, cut) }); len(rooms) == 0 {
			return
		}
	}
}

// finishRequests prepares a tunnel that refuses requests for its end. It then waits for one round trip, so that the
// requests on their way are refused too, and the node knows that it can repeat them.
func (att *attachment) finishRequests(timeout time.Duration, cut bool) {
	if !att.hadRequests.Load() {
		return
	}
	finishRequests(att.b.allRooms(), timeout, cut)
	ctx, cancel := context.WithTimeout(context.Background(), roundTripTimeout)
	defer cancel()
	_ = att.tun.Probe(ctx) // the tunnel closes in any case
	att.tun.Flush()
}
