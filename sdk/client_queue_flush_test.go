package sdk

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Rule 10.3: `Flush` of an SDK client waits for the backend. It returns when all messages sent so far are acknowledged or
// reported as lost.
func TestFlushWaitsUntilAllMessagesAreAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := NewClient(ClientConfig{Addrs: []string{"ws://localhost"}, App: testApp, Room: "5"})
		if err != nil {
			t.Fatal(err)
		}
		flush := func(ctx context.Context) <-chan error {
			flushed := make(chan error, 1)
			go func() { flushed <- c.Flush(ctx) }()
			synctest.Wait()
			return flushed
		}
		waits := func(flushed <-chan error) {
			t.Helper()
			synctest.Wait()
			select {
			case err := <-flushed:
				t.Fatalf("Flush returned %v too early", err)
			default:
			}
		}
		if err := c.Flush(t.Context()); err != nil {
			t.Errorf("without a message: %v", err)
		}
		for range 3 {
			if err := c.Send([]byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		flushed := flush(t.Context())
		if err := c.Send([]byte("later")); err != nil {
			t.Fatal(err)
		}
		waits(flushed)
		c.queue.startAt(1)
		c.queue.nextUnsent = 4 // mark all messages as sent
		c.queue.acknowledge(2)
		waits(flushed)
		c.queue.acknowledge(3)
		if err := <-flushed; err != nil {
			t.Errorf("after the acknowledgement: %v", err)
		}

		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := c.Flush(short); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("when the context ends: %v", err)
		}
		flushed = flush(t.Context())
		waits(flushed)
		if err := c.Run(short); err != nil {
			t.Fatal(err)
		}
		if err := <-flushed; !errors.Is(err, ErrGone) {
			t.Errorf("when Run has returned: %v", err)
		}
	})
}

// Proves rule 10.3.
func TestFlushWaitsForMessagesBeyondKeep(t *testing.T) {
	c, err := NewClient(ClientConfig{Addrs: []string{"ws://localhost"}, App: testApp, Room: "5", Keep: messageOverhead + 1})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := c.Send([]byte("x")); err != nil {
			t.Fatal(err)
		}
		c.queue.appendUnsent(nil)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.Flush(ended); !errors.Is(err, context.Canceled) {
		t.Errorf("before the acknowledgement: %v", err)
	}
	c.queue.acknowledge(2)
	if err := c.Flush(t.Context()); err != nil {
		t.Errorf("after the acknowledgement: %v", err)
	}
}
