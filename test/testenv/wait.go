package testenv

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"
)

// timeout is long enough for a busy machine. Inside a synctest bubble it passes in fake time.
const timeout = 20 * time.Second

// WaitFor polls done every millisecond until it returns true. It fails the test after the timeout.
func WaitFor(t testing.TB, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(timeout); !done(); time.Sleep(time.Millisecond) { // the interval of polling
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for: %s", what)
		}
	}
}

// Receive returns the next value from c. After the timeout it fails the test with the formatted message.
func Receive[T any](t testing.TB, c <-chan T, format string, args ...any) (v T) {
	select {
	case v = <-c:
	case <-time.After(timeout):
		t.Helper()
		t.Fatalf("after %v: %s", timeout, fmt.Sprintf(format, args...))
	}
	return v
}

// Go calls run in a new goroutine. Calling stop cancels run's context, waits for run and returns its error. The test's cleanup
// calls stop too.
func Go(t testing.TB, run func(context.Context) error) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	stop = sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	t.Cleanup(func() { _ = stop() })
	return stop
}

// Serve is like Go, but run must return nil when the test ends.
func Serve(t testing.TB, run func(context.Context) error) {
	t.Helper()
	stop := Go(t, run)
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Errorf("ended with an error: %v", err)
		}
	})
}
