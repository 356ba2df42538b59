package simulation

import "github.com/trunkline-edge/trunkline/internal/protocol/delivery"

// This file checks the invariant "requests".

// requestHistory is what an observer of all processes knows about a request.
type requestHistory struct {
	seen     int  // the attempts that have reached a handler
	unmarked int  // those of them without wire.RequestRepeated
	refused  bool // the client was invited to send the request again
	stored   bool // its change of the content is stored
}

func (q *request) forbid(happened bool, what string) {
	if happened {
		q.node.w.failf("requests: request %d %s", q.id, what)
	}
}

func (q *request) checkAttempt() {
	q.forbid(q.answered, "is repeated after its response has begun")
	q.forbid(q.bodyDropped, "is repeated without its body")
}

func (q *request) checkSeen(repeated bool) {
	q.seen++
	if !repeated {
		q.unmarked++
	}
	q.checkEffects()
}

func (q *request) checkVerdict(verdict delivery.Verdict) {
	q.forbid(q.answered && q.ended && verdict != delivery.Abort, "gets a second response")
	q.refused = verdict == delivery.Refuse
	q.checkEffects()
}

// checkEffects runs after both verdicts and handlers, because an attempt may reach its handler after the request has ended.
func (q *request) checkEffects() {
	if q.fate.Idempotence == delivery.Safe {
		return
	}
	q.forbid(q.fate.Idempotence == delivery.Unsafe && q.seen > 1, "is unsafe, and reaches a second handler")
	q.forbid(q.unmarked > 1, "reaches a second handler without being marked as repeated")
	q.forbid(q.seen > delivery.MaxLostAttempts, "reaches too many handlers")
	q.forbid(q.refused && q.seen > 0, "is refused, although a handler sees it")
}

func (q *request) checkStored() {
	q.forbid(q.stored, "changes its room twice")
	q.stored = true
}
