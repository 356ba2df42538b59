package harness

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

const (
	// Timeout is the maximum time that a test waits for an expected event.
	Timeout = time.Minute
	// Slack is the margin that tests add to time limits to tolerate a busy machine.
	Slack = 2 * time.Second
)

// Check calls t.Fatal if err is not nil.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Context returns a context that expires after Timeout.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	t.Cleanup(cancel)
	return ctx
}

// Poll calls done repeatedly and reports whether done returned true before the timeout.
func Poll(timeout time.Duration, done func() bool) bool {
	for deadline := time.Now().Add(timeout); !done(); time.Sleep(25 * time.Millisecond) { // the interval of polling
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// WaitFor polls done until it returns true. After Timeout, it fails the test with a message that ends in "waiting for
// <what>".
func WaitFor(t testing.TB, what string, done func() bool) {
	t.Helper()
	WaitWithin(t, Timeout, what, done)
}

// WaitWithin is like WaitFor, but with a custom timeout. Use it when the time limit is part of the behaviour under test.
func WaitWithin(t testing.TB, timeout time.Duration, what string, done func() bool) {
	t.Helper()
	if !Poll(timeout, done) {
		t.Fatalf("timed out after %v waiting for %s", timeout, what)
	}
}

// Retry calls try until it succeeds. If the timeout expires first, Retry fails the test with the last error.
func Retry(t testing.TB, timeout time.Duration, try func() error) {
	t.Helper()
	var err error
	Poll(timeout, func() bool {
		err = try()
		return err == nil
	})
	Check(t, err)
}

// WaitNext waits for the next event in log and returns it. The test fails if the log is closed or Timeout expires first.
func WaitNext[T any](t testing.TB, what string, log *eventlog.Log[T]) T {
	t.Helper()
	event, err := log.Next(Context(t))
	if err != nil {
		t.Fatalf("wait for %s: %v", what, err)
	}
	return event
}

// Go runs f in a new goroutine. Calling stop cancels f's context and waits for f to return. The test's cleanup calls stop
// automatically. In fake time, the context gives a backend the test's network.
func Go(t testing.TB, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(memnet.Context(t)))
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// Repeat calls f once per interval until ctx is canceled. The argument n counts the calls, starting at 1.
func Repeat(ctx context.Context, interval time.Duration, f func(n int)) {
	tick := time.Tick(interval)
	for n := 1; ctx.Err() == nil; n++ {
		select {
		case <-tick:
			f(n)
		case <-ctx.Done():
		}
	}
}

// RunEvery calls f once per interval in a new goroutine, until the test ends or stop is called.
func RunEvery(t testing.TB, interval time.Duration, f func(n int)) (stop func()) {
	return Go(t, func(ctx context.Context) { Repeat(ctx, interval, f) })
}
