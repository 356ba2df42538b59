package sdk

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/trunkline-edge/trunkline/tunnel"
)

func parseNodeAddrs(list []string) (addrs map[string]tunnel.Address, err error) {
	addrs = make(map[string]tunnel.Address)
	for _, addr := range list {
		if addrs[addr], err = tunnel.ParseAddress(addr); err != nil {
			return nil, fmt.Errorf("sdk: invalid address in BackendConfig.Addrs: %w", err)
		}
	}
	return addrs, nil
}

// dial connects to addr. If at is valid, it replaces the host and the port, but not the name that TLS verifies.
func (b *Backend) dial(ctx context.Context, addr string, at netip.AddrPort) (net.Conn, error) {
	return b.dialer.Dial(ctx, b.addrs[addr], at)
}

// acceptedBy records the node that has accepted the backend, and asks it for the addresses of the cluster.
func (b *Backend) acceptedBy(d dialed[net.Conn], a *tunnel.Attachment) *registered {
	b.nodes.accepted()
	if !b.cfg.FixedAddrs {
		a.WatchNodes(d.remote, func(addrs []netip.AddrPort) { b.nodes.learn(d.origin, addrs) })
	}
	return &registered{a, addrOf(d), d.remote}
}

func addrOf(d dialed[net.Conn]) nodeAddr {
	if d.learned {
		return nodeAddr{d.origin, d.remote}
	}
	return nodeAddr{origin: d.origin}
}

// refusedBy records a failed registration, and returns its error.
func (b *Backend) refusedBy(d dialed[net.Conn], err error) error {
	if !errors.Is(err, tunnel.ErrNoProbes) {
		b.nodes.avoid(d.remote)
	}
	switch {
	case !d.learned:
		return err
	case isPermanentRejection(err): // another cluster may have the address by now, and must not stop the backend
		b.nodes.forget(d.remote)
		err = errors.New(err.Error())
	}
	return fmt.Errorf("attach to the learned node %s: %w", d.remote, err)
}
