package room

import (
	"cmp"
	"context"
	"sync"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/delivery"
	"github.com/trunkline-edge/trunkline/wire"
)

// maxAnswer limits the body of the answer to a question.
const maxAnswer = 2 * wire.MaxFragment

var refusalBadAnswer = &entrance.Refusal{Code: wire.CodeProtocol, Reason: "The backend's response is invalid"}

// Answer is the HTTP status and the body with which a room responds to an operator's question.
type Answer struct {
	Status int
	Body   []byte
}

// Ask sends an operator's question, such as wire.WaitingHead, to a room as a wake request, and returns the room's answer or a refusal. It
// repeats a lost attempt with backoff until ctx ends, so the question must be safe to repeat.
func (g *Registry) Ask(ctx context.Context, key Key, head wire.RequestHead) (Answer, *entrance.Refusal) {
	fate := &delivery.Request{Idempotence: delivery.Safe}
	join := &entrance.JoinRequest{App: key.App, Room: key.ID, Transport: wire.HTTPTransport, Request: head.Append(nil), Fate: fate}

	for pause := minPostPause; ; pause = backoff.Next(pause, minPostPause, maxPostPause) {
		answer, why := g.attemptQuestion(ctx, join)
		if why == nil {
			return answer, nil
		}

		verdict, code := fate.Ended(why.Code, why.ByBackend)
		if ctx.Err() != nil {
			return Answer{}, refusalPostTimeout
		}
		if verdict != delivery.Repeat {
			return Answer{}, &entrance.Refusal{Code: code, Reason: cmp.Or(why.Reason, code.Reason()), ByBackend: why.ByBackend}
		}

		slept := chans.Sleep(ctx, pause)
		if !slept {
			return Answer{}, refusalPostTimeout
		}
	}
}

func (g *Registry) attemptQuestion(ctx context.Context, join *entrance.JoinRequest) (Answer, *entrance.Refusal) {
	reader := &answerReader{ended: make(chan *entrance.Refusal, 1)}
	q, why := g.Request(ctx, join, reader)
	if why != nil {
		return Answer{}, why
	}
	defer q.Cancel(wire.CodeGoingAway, "")

	q.Send(ctx, nil) // if this fails, reader or ctx reports the cause
	q.Flush()
	select {
	case why = <-reader.ended:
		return reader.result(), why
	case <-ctx.Done():
		return Answer{}, refusalPostTimeout
	}
}

// answerReader is the entrance.Responder of an operator's question. It collects the answer's status and body, up to maxAnswer, and signals
// when the answer is whole or has failed. A backend with a small MaxMessage sends the answer in parts.
type answerReader struct {
	ended chan *entrance.Refusal // gets nil for a whole answer; only the first value counts

	mu     sync.Mutex
	answer Answer // guarded by mu; its status is 0 before the head
}

func (r *answerReader) Deliver(message []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()

	var head wire.ResponseHead
	var err error
	if r.answer.Status == 0 {
		message, err = head.Cut(message)
		r.answer.Status = int(head.Status)
	}
	if err != nil || len(r.answer.Body)+len(message) > maxAnswer {
		chans.TrySend(r.ended, refusalBadAnswer)
		return
	}

	r.answer.Body = append(r.answer.Body, message...)
	if head.Flags&wire.ResponseWhole != 0 {
		chans.TrySend(r.ended, nil)
	}
}

func (r *answerReader) End(why *entrance.Refusal) {
	if why.Code == wire.CodeNormal && r.result().Status != 0 {
		why = nil
	}
	chans.TrySend(r.ended, why)
}

func (r *answerReader) result() Answer {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.answer
}

func (*answerReader) Acked(uint64) {}

func (*answerReader) Flush() {}
