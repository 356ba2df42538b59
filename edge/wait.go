package edge

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/internal/sleep"
)

// waitCheckInterval is shorter than room.WaitNoticeDelay, so that a wait seen by only one check reaches no client.
const waitCheckInterval = 250 * time.Millisecond

// watchWaits finds the waits that begin without an event: a backend falls silent, or this node's lease expires.
func (r *Router) watchWaits(ctx context.Context) {
	for hadLease := true; sleep.For(ctx, waitCheckInterval); {
		r.env.CallWithRecover(func() { r.owner.ReportWaits(r.bridge.AnnounceWait) })
		if held := r.env.Lease.Held(); held != hadLease {
			hadLease = held
			r.env.CallWithRecover(r.rooms.Sweep)
		}
	}
}
