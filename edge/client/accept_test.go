package client

import (
	"context"
	"crypto/tls"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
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

// Rule untrusted.7: A stampede of connections waits in the kernel. If it falls behind, the newest goes first.
func TestStampedeWaitsInTheListenerAndNotInTheScheduler(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	w, ln := newFixture(t), &stampede{size: 2000}
	_ = w.srv.acceptLoop(t.Context(), ln, func(*prelude, context.Context) { ln.started.Add(1) })
	if ln.accepted < ln.size || ln.longestQueue > 100 {
		t.Errorf("%d of %d handshakes were waiting to run at once", ln.longestQueue, ln.accepted)
	}
}

// Rule untrusted.8: Handshakes and held clients stay out of the run queue, and a long queue holds up no reader of a link.
func TestHandshakeWaitsForASlot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t)
		slots := w.srv.deps.Slots
		slot := slots.Take()
		var waited atomic.Bool
		go func() {
			synctest.Wait()
			waited.Store(slots.Waiting() == 1)
			slots.Release(slot)
		}()
		w.joinD()
		if !waited.Load() {
			t.Error("the client has joined while the slot was taken")
		}
	})
}

// A slot that is not released would be replaced after a while, so the fake clock must stand still.
//
// Proves rule untrusted.8.
func TestSilentHandshakeKeepsNoSlot(t *testing.T) {
	for name, input := range map[string]string{
		"silent": "", "within TLS": "\x16\x03\x01\x02\x00\x01", "within its head": "GET / HTTP/1.1\r\n", "refused": "GET /a/b HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n",
		"within a body": "POST /login HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.TLS = &tls.Config{} })
				start := time.Now()
				stalled := w.DialRaw(w.HTTP)
				if input != "" {
					_, _ = stalled.Write([]byte(input))
				}
				synctest.Wait()
				w.connectD()
				if waited := time.Since(start); waited > 0 {
					t.Errorf("the next client has waited for %v", waited)
				}
			})
		})
	}
}
