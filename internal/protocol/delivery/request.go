package delivery

import "github.com/trunkline-edge/trunkline/wire"

// MaxLostAttempts is how many attempts that a handler may have seen can end without a response before the request fails. It is low,
// because the request itself may be crashing its backends.
const MaxLostAttempts = 3

// Idempotence says whether a second backend may handle a request that a first one may have handled.
type Idempotence uint8

const (
	Unsafe Idempotence = iota // it could take effect twice
	Keyed                     // it has an Idempotency-Key, by which the backend finds a duplicate
	Safe                      // it is a GET, a HEAD, a preflight or an upgrade
)

// Request decides the fate of an HTTP request or an upgrade on the client's node. Each attempt uses one channel.
//
//	waiting --Opened and Sent, in either order--> seen --Answered--> answered
//	   ^                                            |
//	   '------------- Ended with Repeat ------------'
//
// Invariants:
//   - An Unsafe request is never repeated after an attempt that a handler may have seen.
//   - No request is repeated once its response has begun, or without its whole body.
//   - A request that may have changed something gets Refuse only with a code that its backend has chosen, or that is final. The
//     node's other codes would invite the client to send it again.
type Request struct {
	Idempotence Idempotence

	attempt     attempt
	lost        uint8 // attempts that a handler may have seen, and that have ended without a response
	answered    bool
	bodyDropped bool
	bodyEvicted bool
	unhandled   bool // no handler has seen the last attempt that has ended
}

type attempt struct {
	opened bool  // the channel has been open on a tunnel
	sent   uint8 // messages that the channel has got, up to 2. A handler starts with the first
}

// mayBeSeen reports whether a handler can have started, because the attempt's channel has been open and has got a message. Only a Safe
// request is sent before it is known to be open.
func (a attempt) mayBeSeen() bool { return a.opened && a.sent > 0 }

// A Verdict tells the client's node what to do next with an HTTP request: wait, repeat it, or end it in one of several ways.
type Verdict uint8

const (
	Wait      Verdict = iota // keep the attempt, which continues on the room's next path
	End                      // end the attempt with wire.CodeUndelivered, and call Ended
	Repeat                   // start another attempt
	SendWhole                // start another attempt, with the body in one message
	Refuse                   // answer with the status for the close code
	Fail                     // answer that the request may have taken effect: 502, unless the close code is final
	Abort                    // break the response off
	Relay                    // answer with the backend's own response
)

// Opened records that the attempt's channel is open on a tunnel.
func (q *Request) Opened() { q.attempt.opened = true }

// Sent counts one more sent message of the attempt's body. The count stops at 2. An upgrade counts as sent when it is opened.
func (q *Request) Sent() { q.attempt.sent = min(q.attempt.sent+1, 2) }

// Answered marks that the client has the head of a final response. A later failure then aborts the response, and is never repeated.
func (q *Request) Answered() { q.answered = true }

// BodyDropped marks that the node no longer has the whole body that the client has sent, so that the request is not repeated.
func (q *Request) BodyDropped() { q.bodyDropped = true }

// BodyEvicted is like BodyDropped, for a body that the node has dropped in order to free memory.
func (q *Request) BodyEvicted() {
	q.BodyDropped()
	q.bodyEvicted = true
}

// LacksOnlyMemory reports whether no handler has seen the last attempt, but the request cannot be repeated because its body was dropped to
// free memory. The client then learns that cause instead of the close code.
func (q *Request) LacksOnlyMemory() bool { return q.unhandled && q.bodyEvicted }

// MayBeDuplicate reports whether the request has an Idempotency-Key, and a handler may have seen an earlier attempt. The next attempt must
// then be marked with wire.RequestRepeated.
func (q *Request) MayBeDuplicate() bool { return q.Idempotence == Keyed && q.lost > 0 }

// Interrupted decides on an attempt whose channel has lost its tunnel or its path. It returns End if the attempt has sent anything.
// Otherwise it resets the attempt and returns Wait, so that the request continues on the next path.
func (q *Request) Interrupted() Verdict {
	if q.attempt.sent > 0 {
		return End
	}
	q.attempt = attempt{}
	return Wait
}

// Ended closes an attempt that has got no complete response, and counts it as lost if a handler may have seen it. It decides whether to
// repeat the request, or else how to fail it, and also returns the code that describes the end best. byBackend means that the code is from
// the backend or its node.
func (q *Request) Ended(code wire.Code, byBackend bool) (Verdict, wire.Code) {
	code = q.attempt.interpret(code, byBackend)
	q.attempt = attempt{}
	q.unhandled = code == wire.CodeUnhandled
	if code == wire.CodeUndelivered {
		q.lost++
	}

	switch {
	case q.answered:
		return Abort, code
	case code == wire.CodeNoProxy:
		return SendWhole, code
	case code == wire.CodeUnhandled && !q.bodyDropped:
		return Repeat, code
	case code != wire.CodeUndelivered:
		return q.GiveUp(), code
	case q.Idempotence == Unsafe || q.bodyDropped || q.lost == MaxLostAttempts:
		return Fail, code
	}
	return Repeat, code
}

// interpret converts the close code of a lost attempt: to wire.CodeUndelivered if a handler may have seen the request, and to
// wire.CodeUnhandled if none has. It returns the code of a refusal unchanged.
func (a attempt) interpret(code wire.Code, byBackend bool) wire.Code {
	switch code {
	case wire.CodeUndelivered, wire.CodeRestart, wire.CodeGoingAway:
		if a.mayBeSeen() {
			return wire.CodeUndelivered
		}
		return wire.CodeUnhandled
	case wire.CodeNoBackend, wire.CodeTryLater:
		// Count the attempt as lost if a handler may have seen it, unless the backend's side has refused its first message with this code.
		// Only that refusal proves that no handler has started.
		if a.mayBeSeen() && (!byBackend || a.sent > 1) {
			return wire.CodeUndelivered
		}
	}
	return code
}

// NoChannel decides on an attempt that has got no channel, although the room has waited for a backend. It returns SendWhole for
// wire.CodeNoProxy, and otherwise gives the request up with Refuse or Fail.
func (q *Request) NoChannel(code wire.Code) Verdict {
	if code == wire.CodeNoProxy {
		return SendWhole
	}
	return q.GiveUp()
}

// Declined decides on an upgrade that its backend has answered with a status other than 101: always Relay.
func (*Request) Declined() Verdict { return Relay }

// GiveUp decides how the node ends a request by itself: Abort if the response has begun, Fail if a request that is not Safe may have taken
// effect, and otherwise Refuse.
func (q *Request) GiveUp() Verdict {
	switch {
	case q.answered:
		return Abort
	case q.Idempotence != Safe && (q.lost > 0 || q.attempt.mayBeSeen()):
		return Fail
	}
	return Refuse
}
