package pipe

import (
	"sync/atomic"
	"testing"
)

// busy is a connection. Its Write appends another message, until stop is set.
type busy struct {
	w      *Writer
	writes atomic.Int32
	stop   atomic.Bool
	quiet  chan struct{}
}

func (b *busy) Write(p []byte) (int, error) {
	b.writes.Add(1)
	if b.stop.Load() {
		close(b.quiet)
		return len(p), nil
	}
	b.w.Release(append(b.w.Acquire(), p...))
	return len(p), b.w.Flush()
}

func (b *busy) Close() error { return nil }

// Flush returns although others append without a pause, and everything is written.
func TestFlushReturnsWhileOthersWrite(t *testing.T) {
	c := &busy{quiet: make(chan struct{})}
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
