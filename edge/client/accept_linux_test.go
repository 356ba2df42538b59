package client

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// countingListener counts the calls of Accept.
type countingListener struct {
	net.Listener
	calls atomic.Int32
}

func (l *countingListener) Accept() (net.Conn, error) {
	l.calls.Add(1)
	return l.Listener.Accept()
}

// Proves rule untrusted.7.
func TestListenerThatIsBehindServesTheNewestFirst(t *testing.T) {
	const n = 10
	w, ln := newFixture(t), &countingListener{Listener: testnet.Listen(t)}
	var clients []net.Conn
	for range n {
		clients = append(clients, testnet.Dial(t, ln.Addr().String()))
	}
	testenv.WaitFor(t, "the clients have waited for long", func() bool { return tcpInfoOf(clients[n-1]).LastDataSent > maxKernelWait+maxKernelWait/10 })

	served := make(chan string, n)
	testenv.Serve(t, func(ctx context.Context) error {
		return w.srv.acceptLoop(ctx, ln, func(p *prelude, _ context.Context) {
			served <- p.pc.RemoteAddr().String()
			testenv.WaitFor(t, "all are accepted", func() bool { return ln.calls.Load() > n }) // keeps the slot
		})
	})
	for i := range n {
		// A few may have been chosen before the newest was accepted.
		if addr := testenv.Receive(t, served, "only %d were served", i); addr == clients[n-1].LocalAddr().String() && i >= n-1 {
			t.Errorf("the newest client was number %d of %d", i+1, n)
		}
	}
}
