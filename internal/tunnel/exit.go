package tunnel

import (
	"context"
	"net"
	"net/netip"
	"os"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file lets a node see that a backend on its own machine has exited. docs/internals/design/leases.md explains the checks.

// ownIdentity returns the identity that a backend sends in its Offer. It is zero on a simulated network, whose hosts share one process.
func (c *conn) ownIdentity() wire.ProcessIdentity {
	if t := c.tcpConn(); t != nil {
		if scope, ok := localScope(addrPortOf(t.LocalAddr()).Port()); ok {
			return wire.ProcessIdentity{PID: uint32(os.Getpid()), Scope: scope}
		}
	}
	return wire.ProcessIdentity{}
}

// localPID returns id's PID if that process runs on this machine and connected without a proxy. Otherwise it returns 0.
func localPID(id wire.ProcessIdentity, remote, local netip.AddrPort) int {
	isFromHere := remote.Addr().IsLoopback() || remote.Addr() == local.Addr() // a cloned machine has the same boot ID
	if id.PID == 0 || !isFromHere {
		return 0
	}
	if scope, ok := localScope(remote.Port()); !ok || scope != id.Scope || !canAwaitExit(int(id.PID)) {
		return 0
	}
	return int(id.PID)
}

func addrPortOf(addr net.Addr) netip.AddrPort {
	tcp, _ := addr.(*net.TCPAddr)
	return tcp.AddrPort()
}

// handleOffer keeps the backend's PID. It never rejects an Offer, because that could not undo the registration.
func (t *native) handleOffer(f *wire.Frame) {
	t.pid = localPID(wire.ProcessOfOffer(f.Payload), addrPortOf(t.c.nc.RemoteAddr()), addrPortOf(t.c.nc.LocalAddr()))
}

func (t *native) AwaitExit(ctx context.Context) bool { return t.pid != 0 && awaitExit(ctx, t.pid) }
