package server

import (
	"context"
	"errors"
	"math"
	"time"
)

// leaveClientWait is how long a leaving node keeps its lease for SDK clients that have not moved yet.
const leaveClientWait = time.Second

// drainForLeave asks the SDKs to move while the node still has its lease, so that they keep their sessions. The returned
// function cancels the drain.
func (n *node) drainForLeave(ctx context.Context) (cancel func()) {
	if err := n.checkReady(); err != nil && !errors.Is(err, errWrongClock) || !n.hasReadyPeer(ctx) {
		return func() {}
	}
	n.updateMark(func(m *drainMark) { m.byOperator = true })
	deadline := time.Now().Add(leaveClientWait)
	_ = n.client.Redirect(ctx, math.MaxInt, 0, false) // cannot fail without a spread
	for left, _ := n.client.Clients(); left > 0 && time.Now().Before(deadline); left, _ = n.client.Clients() {
		time.Sleep(leaveClientWait / 50)
	}
	n.redirectTunnels(ctx)
	return func() { n.updateMark(func(m *drainMark) { m.byOperator = false }) }
}
