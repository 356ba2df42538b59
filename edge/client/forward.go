package client

import (
	"fmt"
	"net/http"
	"time"

	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file carries out the verdicts of a call's state machine.

const (
	minRepeatPause = 10 * time.Millisecond
	maxRepeatPause = 500 * time.Millisecond
)

var (
	refusalGone      = &Refusal{Code: wire.CodeGoingAway, Reason: "The client left before the response"}
	problemNodeStops = gateway.ProblemOf(wire.CodeRestart, "The node is going away; send the request again")
)

// failure describes an attempt that has given the client no complete response.
type failure struct {
	verdict delivery.Verdict
	why     *Refusal
	problem *gateway.Problem // the cause; nil if the client has left
}

// answer returns the node's response, for a client that has not left.
func (f *failure) answer() *gateway.Problem {
	if f.verdict == delivery.Fail {
		return f.problem.AfterHandler()
	}
	return f.problem
}

// forward calls attempt until that succeeds, or its verdict is not to repeat it.
func (c *call) forward(attempt func() *failure) *failure {
	for pause := time.Duration(0); ; pause = min(max(2*pause, minRepeatPause), maxRepeatPause) {
		f := attempt()
		if f == nil || f.verdict != delivery.Repeat {
			return f
		}
		if !chans.Sleep(c.ctx, pause) {
			return c.giveUp()
		}
	}
}

// ended reports the end of an attempt to the state machine. why is nil if c.ctx has ended first.
func (c *call) ended(why *Refusal) *failure {
	if why == nil {
		return c.giveUp()
	}
	verdict, code := c.fate.Ended(why.Code, why.ByBackend)
	if c.fate.LacksOnlyMemory() {
		return &failure{verdict, why, problemNoMemory}
	}
	return &failure{verdict, why, gateway.ProblemOf(code, why.Reason)}
}

// notAdmitted reports to the state machine that the room has refused an attempt.
func (c *call) notAdmitted(why *Refusal) *failure {
	return c.explain(c.fate.NotAdmitted(why.Code), why)
}

// giveUp ends a call whose context has ended.
func (c *call) giveUp() *failure { return c.explain(c.fate.GiveUp(), refusalGone) }

// explain adds the cause to a verdict. The end of the call's context takes precedence over why.
func (c *call) explain(verdict delivery.Verdict, why *Refusal) *failure {
	f := &failure{verdict: verdict, why: why}
	switch stopped := c.stopped.Load(); {
	case stopped != nil:
		f.why, f.problem = &Refusal{Code: wire.CodeTryLater, Reason: stopped.Message}, stopped
	case c.ctx.Err() != nil:
		f.why = refusalGone
	case why.RateLimited:
		f.problem = gateway.TooMany(why.Reason)
	default:
		f.problem = gateway.ProblemOf(why.Code, why.Reason)
	}
	return f
}

// stop ends the call for a reason of the node. Any goroutine may call it.
func (c *call) stop(p *gateway.Problem) {
	c.stopped.CompareAndSwap(nil, p)
	c.cancel()
}

func (c *call) timeOut() {
	message := fmt.Sprintf("The backend has not answered within %v (--request-timeout).", c.srv.cfg.RequestTimeout)
	c.stop(&gateway.Problem{Status: http.StatusGatewayTimeout, Code: "timeout", Message: message})
}
