package delivery

import "github.com/trunkline-edge/trunkline/wire"

// MaxLostAttempts limits the attempts that end without a response. It is low, because the request itself may be crashing its backends.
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

// mayBeSeen reports whether a handler can have started. Only a Safe request is sent before it is known to be open.
func (a attempt) mayBeSeen() bool { return a.opened && a.sent > 0 }

// A Verdict is what becomes of a request.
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

// Sent records that the attempt has sent its body, or a part of it. An upgrade counts as sent when it is opened.
func (q *Request) Sent() { q.attempt.sent = min(q.attempt.sent+1, 2) }

// Answered records that the client has the head of a final response.
func (q *Request) Answered() { q.answered = true }

// BodyDropped records that the node no longer has all that the client has sent.
func (q *Request) BodyDropped() { q.bodyDropped = true }

// BodyEvicted is like BodyDropped, for a body that the node has dropped in order to free memory.
func (q *Request) BodyEvicted() {
	q.BodyDropped()
	q.bodyEvicted = true
}

// LacksOnlyMemory reports whether nothing but BodyEvicted has kept Ended from repeating the request. The client then learns that
// cause instead of the close code.
func (q *Request) LacksOnlyMemory() bool { return q.unhandled && q.bodyEvicted }

// MayBeDuplicate reports whether a handler may already have seen a request with an Idempotency-Key. It then needs wire.RequestRepeated.
func (q *Request) MayBeDuplicate() bool { return q.Idempotence == Keyed && q.lost > 0 }

// Interrupted decides on an attempt whose channel has lost its tunnel or its path: Wait or End.
func (q *Request) Interrupted() Verdict {
	if q.attempt.sent > 0 {
		return End
	}
	q.attempt = attempt{}
	return Wait
}

// Ended decides on an attempt that has ended without a complete response. byBackend means that the code is from the backend or
// its node. Ended also returns the code that describes the end best.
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

// interpret returns wire.CodeUndelivered if the attempt was lost after a handler may have seen it, and wire.CodeUnhandled if it
// was lost before. Any other code is a refusal.
func (a attempt) interpret(code wire.Code, byBackend bool) wire.Code {
	switch code {
	case wire.CodeUndelivered, wire.CodeRestart, wire.CodeGoingAway:
		if a.mayBeSeen() {
			return wire.CodeUndelivered
		}
		return wire.CodeUnhandled
	case wire.CodeNoBackend, wire.CodeTryLater:
		// The backend's side refuses a message with these codes. That proves that no handler has started only if it was the first message.
		if a.mayBeSeen() && (!byBackend || a.sent > 1) {
			return wire.CodeUndelivered
		}
	}
	return code
}

// NoChannel decides on an attempt that has got no channel: SendWhole, Refuse or Fail. The room has already waited for a backend.
func (q *Request) NoChannel(code wire.Code) Verdict {
	if code == wire.CodeNoProxy {
		return SendWhole
	}
	return q.GiveUp()
}

// Declined decides on an upgrade that its backend has answered with a status other than 101: always Relay.
func (*Request) Declined() Verdict { return Relay }

// GiveUp decides on a request that the node ends by itself: Refuse, Fail or Abort.
func (q *Request) GiveUp() Verdict {
	switch {
	case q.answered:
		return Abort
	case q.Idempotence != Safe && (q.lost > 0 || q.attempt.mayBeSeen()):
		return Fail
	}
	return Refuse
}
