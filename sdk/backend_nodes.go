package sdk

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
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
func (b *Backend) acceptedBy(d dial.Result[net.Conn], a *tunnel.Attachment) *registered {
	b.nodes.Accepted()
	if !b.cfg.FixedAddrs {
		a.WatchNodes(d.Remote, func(addrs []netip.AddrPort) { b.nodes.Learn(d.Origin, addrs) })
	}
	return &registered{a, addrOf(d), d.Remote}
}

func addrOf(d dial.Result[net.Conn]) nodeAddr {
	if d.Learned {
		return nodeAddr{d.Origin, d.Remote}
	}
	return nodeAddr{origin: d.Origin}
}

// refusedBy records a failed registration, and returns its error.
func (b *Backend) refusedBy(d dial.Result[net.Conn], err error) error {
	if !errors.Is(err, tunnel.ErrNoProbes) {
		b.nodes.Avoid(d.Remote)
	}
	switch {
	case !d.Learned:
		return err
	case isPermanentRejection(err): // another cluster may have the address by now, and must not stop the backend
		b.nodes.Forget(d.Remote)
		err = errors.New(err.Error())
	}
	return fmt.Errorf("attach to the learned node %s: %w", d.Remote, err)
}
