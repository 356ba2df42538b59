package quicport

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Proves rule 40.3.
func TestFewWindowsOfAnAddressGrow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l windowLimiter
		ctx, closeAll := context.WithCancel(t.Context())
		open := func(ctx context.Context, addr string) *quic.Conn {
			conn := new(quic.Conn)
			l.add(ctx, conn, netip.MustParseAddr(addr))
			return conn
		}
		for i := range grownWindowsPerAddr {
			conn := open(ctx, "192.0.2.1")
			for range 2 { // a second increase takes no second place
				if !l.allowIncrease(conn, 1) {
					t.Fatalf("window %d may not grow", i)
				}
			}
		}
		late := open(t.Context(), "192.0.2.1")
		if l.allowIncrease(late, 1) || !l.allowIncrease(open(ctx, "192.0.2.2"), 1) {
			t.Error("want a refusal for the first address only")
		}
		closeAll()
		synctest.Wait()
		if !l.allowIncrease(late, 1) || len(l.conns) != 1 {
			t.Errorf("closed connections still count; %d are tracked", len(l.conns))
		}
	})
}

func TestPortLimitsTheWindowsOfItsConnections(t *testing.T) {
	n := startNode(t, nil)
	newClient(t).connect(n)
	var conn *quic.Conn
	testenv.WaitFor(t, "the connection is tracked", func() bool {
		n.Port.windows.mu.Lock()
		defer n.Port.windows.mu.Unlock()
		for conn = range n.Port.windows.conns {
		}
		return conn != nil
	})
	if allow := n.Port.quic.AllowConnectionWindowIncrease; !allow(conn, 1) || n.Port.windows.grown.Len() != 1 {
		t.Error("the window's growth is not counted")
	}
}
