package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
)

var (
	echo = Raw{Name: "echo"}
	hang = Raw{Name: "hang"}
	join = Raw{Name: "join", Join: true}
)

func echoBody(_ context.Context, _ nodeport.Peer, body []byte) ([]byte, error) { return body, nil }

// fixture connects a client to a server through pipes. It must be used inside a synctest bubble.
type fixture struct {
	t          *testing.T
	client     *Client
	stopClient context.CancelFunc
	serve      nodeport.Handler
	beforeDial func() error
	logs       bytes.Buffer

	dials, open, hanging atomic.Int32
	partitioned          atomic.Bool
	lastConn             atomic.Pointer[lossyConn] // the server's end of the latest connection
}

func newFixture(t *testing.T, handlers ...Handler) *fixture {
	f := &fixture{t: t, beforeDial: func() error { return nil }}
	block := func(ctx context.Context, _ nodeport.Peer, _ []byte) ([]byte, error) {
		f.hanging.Add(1)
		defer f.hanging.Add(-1)
		<-ctx.Done()
		return nil, ctx.Err()
	}
	handlers = append(handlers, echo.Handler(echoBody), join.Handler(echoBody), hang.Handler(block))
	f.serve = NewServer(slog.New(slog.NewTextHandler(&f.logs, nil)), handlers...).Serve
	f.client = NewClient(f)
	ctx, cancel := context.WithCancel(t.Context())
	f.stopClient = cancel
	go f.client.Run(ctx)
	return f
}

// lossyConn simulates a partition. While partitioned is set, writes are discarded and the other end does not notice Close.
type lossyConn struct {
	net.Conn
	partitioned *atomic.Bool
}

func (c *lossyConn) Write(p []byte) (int, error) {
	if c.partitioned.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *lossyConn) Close() error {
	if c.partitioned.Load() {
		return c.SetDeadline(time.Now())
	}
	return c.Conn.Close()
}

func (f *fixture) connect(kind nodeport.Kind) net.Conn {
	here, there := net.Pipe()
	served, serve := &lossyConn{there, &f.partitioned}, f.serve
	f.lastConn.Store(served)
	f.dials.Add(1)
	f.open.Add(1)
	go func() {
		defer f.open.Add(-1)
		defer served.Close()
		serve(f.t.Context(), served, nodeport.Peer{Claims: nodeport.Claims{NodeID: "a"}, Kind: kind})
	}()
	return &lossyConn{here, &f.partitioned}
}

func (f *fixture) Dial(_ context.Context, _, _ string, kind nodeport.Kind) (net.Conn, error) {
	if err := f.beforeDial(); err != nil {
		return nil, err
	}
	return f.connect(kind), nil
}

func (f *fixture) call(m Raw, body []byte) error {
	_, err := m.Call(f.t.Context(), f.client, "addr", "b", body)
	return err
}

// startCall begins a call in the background, and returns once the call has blocked or finished.
func (f *fixture) startCall(ctx context.Context, m Raw, body []byte) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := m.Call(ctx, f.client, "addr", "b", body)
		result <- err
	}()
	synctest.Wait()
	return result
}

func (f *fixture) expectCount(name string, got *atomic.Int32, want int32) {
	f.t.Helper()
	synctest.Wait()
	if got.Load() != want {
		f.t.Errorf("%s: got %d, want %d", name, got.Load(), want)
	}
}

// expectError checks that err matches all targets, or is nil if there are no targets. It also fails the test if err matches
// ErrNotSent or ErrUnknown and no target does.
func expectError(t *testing.T, err error, targets ...error) {
	t.Helper()
	want := errors.Join(targets...)
	for _, target := range append(targets, nil, ErrNotSent, ErrUnknown) {
		if errors.Is(err, target) != errors.Is(want, target) {
			t.Errorf("got error %v, want %v", err, targets)
			return
		}
	}
}

func TestConcurrentCallsShareAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		greet := Method[int, string]{Name: "greet"}
		f := newFixture(t, greet.Handler(func(_ context.Context, from nodeport.Peer, n int) (string, error) {
			return fmt.Sprint(from.NodeID, n), nil
		}))
		f.startCall(t.Context(), hang, nil)
		var wg sync.WaitGroup
		for i := range 2 * maxCalls {
			wg.Go(func() {
				if got, err := greet.Call(t.Context(), f.client, "addr", "b", i); err != nil || got != fmt.Sprint("a", i) {
					t.Errorf("call %d: %q, %v", i, got, err)
				}
			})
		}
		wg.Wait()
		expectError(t, f.call(Raw(greet), []byte("{")), ErrBadRequest)
		expectError(t, f.call(Raw{Name: "missing"}, nil), ErrUnknownMethod)
		f.expectCount("dials", &f.dials, 1)
		if calls, failed := f.client.Stats.Sent.Load(), f.client.Stats.Failed.Load(); calls != 2*maxCalls+2 || failed != 2 {
			t.Errorf("counted %d calls and %d failures", calls, failed)
		}
	})
}

func TestErrorsKeepTheirIdentity(t *testing.T) {
	custom, uncoded := &Error{"custom", "no such node"}, &Error{Code: "failed"}
	for sent, want := range map[error][]error{
		fmt.Errorf("bind b: %w", custom):          {custom},
		errors.New(strings.Repeat("long ", 1000)): {uncoded},
		context.DeadlineExceeded:                  {context.DeadlineExceeded, ErrUnknown},
		fmt.Errorf("wait: %w", context.Canceled):  {context.Canceled, ErrUnknown},
		wrapUnknown(custom):                       {ErrUnknown},
		wrapNotSent(custom):                       {ErrNotSent},
		wrapNotSent(context.DeadlineExceeded):     {ErrNotSent},
		ErrPanicked:                               {ErrPanicked, ErrUnknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			fail := Raw{Name: "fail"}
			f := newFixture(t, fail.Handler(func(context.Context, nodeport.Peer, []byte) ([]byte, error) { return nil, sent }))
			err := f.call(fail, nil)
			expectError(t, err, want...)
			if err.Error() != "call fail on node b: "+truncate(sent.Error()) {
				t.Errorf("%q arrived as %q", sent, err)
			}
		})
	}
}

func TestAPanicEndsItsCallOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		crash := Raw{Name: "crash"}
		f := newFixture(t, crash.Handler(func(context.Context, nodeport.Peer, []byte) ([]byte, error) { panic("hunter2") }))
		for range 10 {
			expectError(t, f.call(crash, nil), ErrPanicked)
		}
		expectError(t, f.call(echo, nil))
		f.expectCount("dials", &f.dials, 1)
		if logs := f.logs.String(); strings.Count(logs, "\n") != 1 || strings.Contains(logs, "hunter2") {
			t.Errorf("want one log line without the panic's value, got %s", logs)
		}
	})
}

func TestOversizedBodyFailsItsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		grow := Raw{Name: "grow"}
		f := newFixture(t, grow.Handler(func(_ context.Context, _ nodeport.Peer, b []byte) ([]byte, error) { return append(b, 0), nil }))
		expectError(t, f.call(echo, make([]byte, MaxBody+1)), ErrTooLarge)
		expectError(t, f.call(grow, make([]byte, MaxBody)), ErrTooLarge)
		expectError(t, f.call(echo, make([]byte, MaxBody)))
	})
}

func TestHandlerInheritsDeadlineAndCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		remaining := Method[struct{}, time.Duration]{Name: "remaining"}
		f := newFixture(t, remaining.Handler(func(ctx context.Context, _ nodeport.Peer, _ struct{}) (time.Duration, error) {
			deadline, _ := ctx.Deadline()
			return time.Until(deadline), nil
		}))
		for _, timeout := range []time.Duration{time.Second, time.Hour} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			if got, err := remaining.Call(ctx, f.client, "addr", "b", struct{}{}); got != min(timeout, maxTimeout) {
				t.Errorf("timeout %v arrived as %v, %v", timeout, got, err)
			}
			result := f.startCall(ctx, hang, nil)
			cancel()
			expectError(t, <-result, ErrUnknown, context.Canceled)
			f.expectCount("handlers", &f.hanging, 0)
		}
		start := time.Now()
		expectError(t, f.call(hang, nil), ErrUnknown, context.DeadlineExceeded)
		if took := time.Since(start); took != maxTimeout {
			t.Errorf("a call without a deadline ended after %v", took)
		}
	})
}

func TestQueuedCallIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		var running <-chan error
		for range maxCalls {
			running = f.startCall(t.Context(), hang, nil)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		expectError(t, <-f.startCall(ctx, echo, nil), ErrNotSent, context.DeadlineExceeded)

		queued := f.startCall(t.Context(), echo, nil)
		f.lastConn.Load().Close()
		expectError(t, <-running, ErrUnknown)
		expectError(t, <-queued) // the client retries the unsent call on a new connection
		f.expectCount("handlers", &f.hanging, 0)
	})
}

func TestBulkCallsDoNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		for range connBudget/MaxBody + 1 {
			f.startCall(t.Context(), hang, make([]byte, MaxBody))
		}
		for range maxCalls {
			f.startCall(t.Context(), Raw{Name: hang.Name, Bulk: true}, nil)
		}
		f.expectCount("handlers", &f.hanging, connBudget/MaxBody)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		expectError(t, <-f.startCall(ctx, echo, nil))
	})
}

func TestOneDialServesAllCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		dialed := make(chan error)
		f.beforeDial = func() error { return <-dialed }
		failed := f.startCall(t.Context(), echo, nil)
		dialed <- net.ErrClosed
		expectError(t, <-failed, ErrNotSent, net.ErrClosed)

		ctx, cancel := context.WithCancel(t.Context())
		first, second := f.startCall(ctx, echo, nil), f.startCall(t.Context(), echo, nil)
		cancel()
		expectError(t, <-first, ErrNotSent, context.Canceled)
		close(dialed)
		expectError(t, <-second)
		f.expectCount("dials", &f.dials, 1)
	})
}

// This test simulates a revocation, in which the node port closes a node's connections and rejects its dials.
func TestCallsFailUntilARedialSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		running, accept := f.startCall(t.Context(), hang, nil), f.beforeDial
		f.beforeDial = func() error { return errors.New("revoked") }
		f.lastConn.Load().Close()
		expectError(t, <-running, ErrUnknown)
		f.expectCount("handlers", &f.hanging, 0)
		expectError(t, f.call(echo, nil), ErrNotSent)
		f.beforeDial = accept
		expectError(t, f.call(echo, nil))
	})
}

func TestBothEndsCloseADeadConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		running, start := f.startCall(t.Context(), hang, nil), time.Now()
		f.partitioned.Store(true)
		expectError(t, <-running, ErrUnknown)
		if took := time.Since(start); took > deadTimeout {
			t.Errorf("the call failed after %v", took)
		}
		f.expectCount("connections", &f.open, 0)
		f.partitioned.Store(false)
		expectError(t, f.call(echo, nil))
	})
}

func TestIdleConnectionExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		expectError(t, f.call(echo, nil))
		time.Sleep(idleTimeout - time.Second)
		f.expectCount("connections", &f.open, 1)
		time.Sleep(time.Second)
		f.expectCount("connections", &f.open, 0)
		expectError(t, f.call(echo, nil))
	})
}

func TestStoppingTheClientEndsItsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		running := f.startCall(t.Context(), hang, nil)
		f.stopClient()
		expectError(t, <-running, ErrUnknown)
		expectError(t, f.call(echo, nil), ErrNotSent)
	})
}
