package tunnel

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file has what a backend needs of its tunnel to move to a nearer node: the round trip, the region and a pause in the requests.

// ErrBusy means that the end of the tunnel would cut a request.
var ErrBusy = errors.New("requests or streams are open")

func (t *native) answerPause(paused bool) {
	f := wire.Frame{Type: wire.Finish, Index: wire.FinishBusy}
	if paused {
		f.Index = wire.FinishPaused
	}
	t.sendControl(&f)
	t.Flush()
}

// homingState is the part of an Attachment that this file owns.
type homingState struct {
	nodeRegion  string
	leastRTT    atomic.Int64
	pauseAnswer atomic.Pointer[chan uint64] // receives the index of the answer; nil unless one is due
}

func homingFeatures(reg *Registration) wire.Features {
	if reg.TakesNodeRegion {
		return wire.FeaturePause | wire.FeatureNodeRegion
	}
	return wire.FeaturePause
}

// NodeRegion returns the region that Registration.TakesNodeRegion has asked for. It is empty if the node is too old to tell.
func (a *Attachment) NodeRegion() string { return a.nodeRegion }

// LeastRTT returns the shortest round trip of a heartbeat, or 0 if there is none yet. Unlike RTT, it does not rise with the load.
func (a *Attachment) LeastRTT() time.Duration { return time.Duration(a.leastRTT.Load()) }

func (a *Attachment) recordLeastRTT() {
	if least := a.LeastRTT(); least == 0 || a.RTT() < least {
		a.leastRTT.Store(int64(a.RTT()))
	}
}

// CanPause reports whether the node supports PauseRequests.
func (a *Attachment) CanPause() bool { return a.features&wire.FeaturePause != 0 }

// PauseRequests returns nil once no request is open and the node lets new ones wait. It returns ErrBusy if one does not end soon.
func (a *Attachment) PauseRequests(ctx context.Context) error {
	answer := make(chan uint64, 1)
	if !a.pauseAnswer.CompareAndSwap(nil, &answer) { // the answer to an abandoned call must not count for this one
		return ErrBusy
	}
	a.sendControl(&wire.Frame{Type: wire.Finish, Index: wire.FinishPause})
	a.Flush()
	select {
	case index := <-answer:
		if index != wire.FinishPaused {
			return ErrBusy
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (a *Attachment) handleFinish(f *wire.Frame) {
	if f.Index == wire.FinishDone {
		a.finished.Store(true)
	} else if answer := a.pauseAnswer.Swap(nil); answer != nil {
		*answer <- f.Index
	}
}
