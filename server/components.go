package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// lastStopWait is how long stop waits for the components after it has canceled all of them.
const lastStopWait = 5 * time.Second

// errStuck means that goroutines of the node are still running, and may hold its files. The node must not restart beside them.
var errStuck = errors.New("it did not stop in time, so the node exits; check the disk of --data-dir, and start the node again")

// components runs the long-lived parts of a node. Each component has its own context, so that stop can cancel them one at a
// time, in reverse start order.
type components struct {
	list []*component
	// failed receives the error of the first component that stops unexpectedly.
	failed chan error
}

type component struct {
	name   string
	cancel context.CancelFunc
	done   chan struct{}
	err    error // valid once done is closed
}

func newComponents() *components { return &components{failed: make(chan error, 1)} }

// start runs a component in a new goroutine. The component ignores the cancellation of ctx, and runs until stop is called. If it
// returns earlier, even without an error, or fails while it stops, start keeps that error for stop and offers it on s.failed.
func (s *components) start(ctx context.Context, name string, run func(ctx context.Context) error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c := &component{name: name, cancel: cancel, done: make(chan struct{})}
	s.list = append(s.list, c)

	go func() {
		defer close(c.done)
		err := run(ctx)
		if ctx.Err() != nil && (err == nil || errors.Is(err, context.Canceled)) {
			return
		}
		if err == nil {
			err = errors.New("component exited before shutdown")
		}
		c.err = fmt.Errorf("run %s: %w", name, err)
		chans.TrySend(s.failed, c.err)
	}()
}

// startEach starts one component for each socket.
func startEach[Socket any](ctx context.Context, s *components, name string, list []Socket, serve func(context.Context, Socket) error) {
	for _, socket := range list {
		s.start(ctx, name, func(ctx context.Context) error { return serve(ctx, socket) })
	}
}

// stop cancels the components one at a time, in reverse start order, waits for each, and returns their errors. When ctx is done, it cancels
// all the remaining ones, because a component may be waiting for one that it depends on. If some still run lastStopWait after the last
// cancellation, the error wraps errStuck.
func (s *components) stop(ctx context.Context) error {
	list := s.list
	s.list = nil
	for _, c := range slices.Backward(list) {
		c.cancel()
		chans.Wait(ctx, c.done)
	}

	last, cancel := context.WithTimeout(context.Background(), lastStopWait)
	defer cancel()
	var all []error
	for _, c := range slices.Backward(list) {
		chans.Wait(last, c.done)
		if chans.IsClosed(c.done) {
			all = append(all, c.err)
		} else {
			all = append(all, fmt.Errorf("stop %s: %w", c.name, errStuck))
		}
	}
	return errors.Join(all...)
}
