package commit

import (
	"context"
	"errors"
	"sync/atomic"
)

var errStopped = errors.New("the backend has stopped before it could use its store")

// hold makes the rooms' calls wait while the backend may not use its store. It is safe for concurrent use.
type hold struct{ current atomic.Pointer[holdPeriod] }

type holdPeriod struct {
	ended chan struct{}
	err   error // constant; if set, ended is closed from the start
}

func (h *hold) engage() { h.current.CompareAndSwap(nil, &holdPeriod{ended: make(chan struct{})}) }

func (h *hold) release() {
	if period := h.current.Swap(nil); period != nil && period.err == nil {
		close(period.ended)
	}
}

// fail makes the waiting calls and all later ones fail, if the hold is engaged.
func (h *hold) fail() {
	failed := &holdPeriod{ended: make(chan struct{}), err: errStopped}
	close(failed.ended)
	if period := h.current.Load(); period != nil && period.err == nil && h.current.CompareAndSwap(period, failed) {
		close(period.ended)
	}
}

func (h *hold) await(ctx context.Context) error {
	for period := h.current.Load(); period != nil; period = h.current.Load() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-period.ended:
		}
		if period.err != nil {
			return period.err
		}
	}
	return nil
}
