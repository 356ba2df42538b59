package nodeport

import (
	"context"
	"net"
	"time"
)

const (
	// connectInterval is the time after which an unanswered connect gets another attempt in parallel. The kernel retries with exponential
	// backoff, so it would notice the end of a partition only seconds later.
	connectInterval = 400 * time.Millisecond
	// connectTimeout limits each connect attempt after the first, and therefore how many run at once. The first attempt may need longer,
	// to resolve a name.
	connectTimeout = 2 * time.Second
)

// connect starts another parallel dial every connectInterval, and returns the result of the first one that succeeds or fails other than by
// its timeout. It then cancels the other dials.
func connect(ctx context.Context, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	results := make(chan result)
	attempt := func(timeout time.Duration) {
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		conn, err := dial(limited)
		// Discard the result of a dial that has timed out, so that the other attempts continue.
		if deadline, _ := limited.Deadline(); err != nil && !time.Now().Before(deadline) {
			return
		}
		select {
		case results <- result{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}

	for next, timeout := time.Tick(connectInterval), dialTimeout; ; timeout = connectTimeout {
		go attempt(timeout)
		select {
		case r := <-results:
			return r.conn, r.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-next:
		}
	}
}
