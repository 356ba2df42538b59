package pipe

import (
	"bytes"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// busyConn simulates concurrent senders. Each Write appends another message to the Writer, until stop is set.
type busyConn struct {
	w      *Writer
	writes atomic.Int32
	stop   atomic.Bool
	quiet  chan struct{}
}

func (b *busyConn) Write(p []byte) (int, error) {
	b.writes.Add(1)
	if b.stop.Load() {
		close(b.quiet)
		return len(p), nil
	}
	b.w.Release(append(b.w.Acquire(), p...))
	return len(p), b.w.Flush()
}

func (b *busyConn) Close() error { return nil }

// Flush returns even if other goroutines keep appending.
func TestFlushReturnsWhileOthersWrite(t *testing.T) {
	c := &busyConn{quiet: make(chan struct{})}
	c.w = NewWriter(c)
	c.w.Release(append(c.w.Acquire(), 'x'))
	if err := c.w.Flush(); err != nil {
		t.Fatal(err)
	}
	c.stop.Store(true)
	<-c.quiet
	if n := c.writes.Load(); n <= maxWritesPerFlush {
		t.Errorf("%d writes", n)
	}
}

// gatedConn blocks each Write until the test closes the unblock channel.
type gatedConn struct {
	net.Conn
	started, unblock chan struct{}
	events           chan string
}

func (c *gatedConn) Write(p []byte) (int, error) {
	c.started <- struct{}{}
	<-c.unblock
	c.events <- string(p)
	return len(p), nil
}

func (c *gatedConn) Close() error {
	c.events <- "closed"
	return nil
}

// CloseAfterFlush writes the whole batch, even during another goroutine's write.
func TestCloseAfterFlushWaitsForAConcurrentWrite(t *testing.T) {
	c := &gatedConn{started: make(chan struct{}, 4), unblock: make(chan struct{}), events: make(chan string, 4)}
	w := NewWriter(c)
	w.Release(append(w.Acquire(), "first"...))
	flushed := make(chan error)
	go func() { flushed <- w.Flush() }()
	<-c.started
	w.Release(append(w.Acquire(), "goodbye"...))
	closed := make(chan struct{})
	go func() { w.CloseAfterFlush(time.Second); close(closed) }()
	<-closed
	close(c.unblock)
	if err := <-flushed; err != nil {
		t.Error(err)
	}
	for _, want := range []string{"first", "goodbye", "closed"} {
		if got := <-c.events; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// fullWriter is a destination that can report backpressure through its Full method.
type fullWriter struct {
	bytes.Buffer
	full bool
}

func (f *fullWriter) Full() bool   { return f.full }
func (f *fullWriter) Close() error { return nil }

// FlushShared must check for space after yielding, because other Writers may have filled a shared connection in the
// meantime.
func TestFlushSharedWritesNothingToAFullConnection(t *testing.T) {
	c := &fullWriter{full: true}
	w := NewWriter(c)
	w.Release(append(w.Acquire(), "hello"...))
	for _, full := range []bool{true, false} {
		c.full = full
		if err := w.FlushShared(); err != nil {
			t.Fatal(err)
		}
		if got := c.Len() == 0; got != full {
			t.Errorf("full %v: wrote %q", full, c.String())
		}
	}
}

type countingConn struct {
	net.Conn
	mu    sync.Mutex
	n     int
	wrote bytes.Buffer
}

func (c *countingConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.n++
	return c.wrote.Write(p)
}

func TestFlushSharedBatchesRunnableGoroutines(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // makes goroutines interleave only when they yield
	c := &countingConn{}
	w := NewWriter(c)
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() {
			w.Release(append(w.Acquire(), "x"...))
			if err := w.FlushShared(); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if c.wrote.Len() != 50 || c.n > 5 {
		t.Errorf("%d bytes in %d writes, want 50 in a few", c.wrote.Len(), c.n)
	}
}

// The caller stands for the reader of a link, which flushes once for each join that it passes.
//
// Proves rule untrusted.8.
func TestFlushSharedDoesNotDelayItsCallerInALongRunQueue(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		c := &countingConn{}
		w := NewWriter(c)
		w.slowYields = true
		for range 50 {
			w.Release(append(w.Acquire(), "x"...))
			if err := w.FlushShared(); err != nil {
				t.Error(err)
			}
		}
		if synctest.Wait(); c.wrote.Len() != 50 || c.n > 3 {
			t.Errorf("%d bytes in %d writes, want 50 in one", c.wrote.Len(), c.n)
		}
		if w.slowYields {
			t.Error("the next caller would not write by itself, although the run queue is short again")
		}
	})
}

func TestFlushSharedWritesALoneMessage(t *testing.T) {
	c := &countingConn{}
	w := NewWriter(c)
	w.Release(append(w.Acquire(), "x"...))
	if err := w.FlushShared(); err != nil || c.n != 1 {
		t.Errorf("%d writes, %v", c.n, err)
	}
	if err := w.FlushShared(); err != nil || c.n != 1 {
		t.Errorf("an empty flush wrote: %d writes, %v", c.n, err)
	}
}

func TestFullBatchDoesNotWaitForTheYieldingGoroutine(t *testing.T) {
	c := &countingConn{}
	w := NewWriter(c)
	w.yielding = true
	for _, step := range []struct{ add, queued int }{{fullBatch - 1, fullBatch - 1}, {1, 0}} {
		w.Release(w.Append(w.Acquire(), pattern(step.add), nil))
		if err := w.FlushShared(); err != nil || w.Queued() != step.queued {
			t.Fatalf("%d bytes are queued, want %d; error %v", w.Queued(), step.queued, err)
		}
	}
}

// starvedConn is written by a thread that the system rarely runs.
type starvedConn struct{ written atomic.Int32 }

func (s *starvedConn) Write(p []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	s.written.Add(int32(len(p)))
	return len(p), nil
}

func (s *starvedConn) Close() error { return nil }

func TestFlushAndWaitOutlastsTheFlushOfAnotherGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(starvedConn)
		w := NewWriter(c)
		w.Release(append(w.Acquire(), 'x'))
		go w.Flush()
		synctest.Wait()
		w.Release(append(w.Acquire(), 'y'))
		if err := w.FlushAndWait(); err != nil || c.written.Load() != 2 {
			t.Errorf("%d of 2 bytes are written, and the error is %v", c.written.Load(), err)
		}
	})
}
