package dial

import (
	"context"
	"time"
)

// StaggerDelay is how long a configured address has to answer before a client dials the next one too.
const StaggerDelay = 500 * time.Millisecond

// Staggered calls try for the first address, and concurrently for one more after each StaggerDelay. At the first success, it cancels the
// other calls, waits for them, passes their successes to discard, and returns that first one. Once all calls so far have failed, it starts
// no more, and returns the result of the first address.
func Staggered[T any](ctx context.Context, addrs []string, try func(context.Context, string) (T, bool), discard func(T)) (_ T, ok bool) {
	type outcome struct {
		value       T
		ok, isFirst bool
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan outcome)
	var started, pending int
	var due <-chan time.Time // nil if no further call will start

	start := func() {
		addr := addrs[started]
		isFirst := started == 0
		started++
		pending++
		due = nil
		if started < len(addrs) {
			due = time.After(StaggerDelay)
		}
		go func() {
			value, ok := try(ctx, addr)
			outcomes <- outcome{value, ok, isFirst}
		}()
	}

	var result outcome
	start()
	for pending > 0 {
		select {
		case <-due:
			start()
		case o := <-outcomes:
			pending--
			switch {
			case o.ok && result.ok:
				discard(o.value)
			case o.ok:
				result = o
				due = nil
				cancel()
			case o.isFirst && !result.ok:
				result = o
			}
		}
	}
	return result.value, result.ok
}
