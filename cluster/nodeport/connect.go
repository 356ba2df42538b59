package nodeport

import (
	"context"
	"net"
	"time"
)

const (
	// connectInterval is the time after which a connect without an answer gets a second attempt beside it. The kernel repeats its
	// own attempt ever more rarely, so it would notice the end of a partition only seconds later.
	connectInterval = 400 * time.Millisecond
	// connectTimeout limits the later attempts, and therefore their number. The first one may need longer to resolve a name.
	connectTimeout = 2 * time.Second
)

// connect returns the result of the first attempt that the peer or the network answers.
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
