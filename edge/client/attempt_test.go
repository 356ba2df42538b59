package client

import (
	"context"

	"github.com/trunkline-edge/trunkline/wire"
)

// Request gives the test a fakeSession, whose Out leads to the Responder.
func (f *fakeRouter) Request(ctx context.Context, r *JoinRequest, to Responder) (Attempt, *Refusal) {
	if wire.RequestFlags(r.Request[0])&wire.RequestStreamed != 0 && !f.isProxy {
		return nil, &Refusal{Code: wire.CodeNoProxy}
	}
	join := *r
	join.Out = responderOut{to: to}
	s, refusal := f.Join(ctx, join)
	if refusal != nil {
		return nil, refusal
	}
	r.Fate.Opened()
	return fakeAttempt{s.(*fakeSession)}, nil
}

type fakeAttempt struct{ *fakeSession }

func (a fakeAttempt) Send(_ context.Context, message []byte) bool {
	if a.Down(message) != nil {
		return false
	}
	a.r.Fate.Sent()
	return true
}

func (a fakeAttempt) Cancel(code wire.Code, reason string) {
	a.canceled = Refusal{Code: code, Reason: reason}
	a.Leave(false)
}

type responderOut struct {
	Out
	to Responder
}

func (responderOut) Registered()                      {}
func (responderOut) Waiting()                         {}
func (o responderOut) Deliver(message []byte, _ bool) { o.to.Deliver(message) }
func (o responderOut) Flush()                         { o.to.Flush() }
func (o responderOut) Acked(seq uint64) bool          { o.to.Acked(seq); return true }
func (o responderOut) Close(code wire.Code, reason string) {
	o.to.End(&Refusal{Code: code, Reason: reason})
}

func (o responderOut) Kick(code wire.Code, reason string) {
	o.to.End(&Refusal{Code: code, Reason: reason, ByBackend: true})
}
