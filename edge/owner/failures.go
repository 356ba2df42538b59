package owner

import (
	"context"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// failureRepeatInterval is how long a failure is not reported again. A room that fails to load keeps its epoch, and tries again for
// each client and request.
const failureRepeatInterval = 10 * time.Second

// failureReports commits the failures of handlers that one tunnel's backend reports. It is safe for concurrent use.
type failureReports struct {
	tunnel *Tunnel

	mu       sync.Mutex
	inFlight map[wire.RoomID]chan struct{} // each channel is closed when its proposal has ended
	recent   map[failure]bool              // proposed within failureRepeatInterval
}

type failure struct {
	room    wire.RoomID
	epoch   wire.Epoch
	handler wire.Handler
}

func (r *failureReports) init(t *Tunnel) {
	r.tunnel = t
	r.inFlight = map[wire.RoomID]chan struct{}{}
	r.recent = map[failure]bool{}
}

// propose handles wire.TraceFailed in the background. A room has one proposal at a time, so that a backend cannot cause one
// commit for each frame.
func (r *failureReports) propose(f tunnel.Trace) {
	t := r.tunnel
	if t.env.Table.Level() < placement.FailuresLevel || !t.isAssigned(f.Room, f.Epoch) {
		return
	}
	failed := failure{f.Room, f.Epoch, wire.Handler(f.Code)}
	if !r.begin(failed) {
		return
	}
	t.env.Go(func(ctx context.Context) {
		defer r.finish(f.Room)
		if err := t.env.Placer.ReportFailure(ctx, t.backend.App, f.Room, f.Epoch, failed.handler); err != nil {
			t.env.LogFailedProposal("report failure", t.backend.App, f.Room, err)
		}
	})
	t.countFailure(f.Room, f.Epoch, failed.handler)
}

// begin reports whether a failure is news. If so, the caller must call finish.
func (r *failureReports) begin(failed failure) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.inFlight[failed.room] != nil || r.recent[failed] {
		return false
	}
	r.recent[failed] = true
	time.AfterFunc(failureRepeatInterval, func() { r.forget(failed) })
	r.inFlight[failed.room] = make(chan struct{})
	return true
}

func (r *failureReports) finish(id wire.RoomID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.inFlight[id])
	delete(r.inFlight, id)
}

func (r *failureReports) forget(failed failure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.recent, failed)
}

// await blocks while a room's failure is being proposed. Call it before the room's release, so that every node knows its cause.
func (r *failureReports) await(ctx context.Context, id wire.RoomID) {
	r.mu.Lock()
	ended := r.inFlight[id]
	r.mu.Unlock()
	if ended != nil {
		chans.Wait(ctx, ended)
	}
}
