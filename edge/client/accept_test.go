package client

import (
	"bytes"
	"context"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"
)

// stampede is a listener whose backlog has many connections.
type stampede struct {
	net.Listener
	size, longestQueue int
	accepted           int
	started            atomic.Int64
}

func (l *stampede) Close() error { return nil }

func (l *stampede) Accept() (net.Conn, error) {
	l.longestQueue = max(l.longestQueue, l.accepted-int(l.started.Load()))
	if l.accepted++; l.accepted > l.size {
		return nil, net.ErrClosed
	}
	nc, _ := net.Pipe()
	return nc, nil
}

func TestStampedeWaitsInTheListenerAndNotInTheScheduler(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	w, ln := newFixture(t), &stampede{size: 2000}
	_ = w.srv.acceptLoop(t.Context(), ln, func(*handshake, context.Context) { ln.started.Add(1) })
	if ln.accepted < ln.size || ln.longestQueue > 100 {
		t.Errorf("%d of %d handshakes were waiting to run at once", ln.longestQueue, ln.accepted)
	}
}

func TestHandshakeWaitsForItsTurn(t *testing.T) {
	w := newFixture(t)
	for range cap(w.srv.pacer) {
		w.srv.pacer <- struct{}{}
	}
	var waited atomic.Bool
	go func() {
		for stacks := make([]byte, 1<<22); t.Context().Err() == nil && !waited.Load(); time.Sleep(time.Millisecond) {
			waited.Store(bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("pipe.Pacer.Wait")))
		}
		<-w.srv.pacer
	}()
	if w.joinD(); !waited.Load() {
		t.Error("the client has joined while the pacer was full")
	}
}
