package chans

import (
	"context"
	"time"
)

// Sleep waits for d and returns true, or returns false as soon as ctx ends. If d is not positive, it only checks ctx.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// WaitUntil blocks until done returns true, checking again whenever the channel from changed fires. It returns false if the
// timeout expires or ctx ends first.
func WaitUntil(ctx context.Context, timeout time.Duration, changed func() <-chan struct{}, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		next := changed()
		if done() {
			return true
		}
		if !Wait(ctx, next) {
			return false
		}
	}
}
