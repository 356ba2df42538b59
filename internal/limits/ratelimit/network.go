// Package ratelimit limits the rate of events and the number of resources per key. A key is typically a network, a user or
// an app. It also decides who loses when a shared resource runs out, by what each app, room, user and address uses of it.
//
// The package only counts. The caller chooses the limits, passes in the time and closes connections. All types but Tally are
// safe for concurrent use, and the package starts no goroutines.
package ratelimit

import (
	"net"
	"net/netip"
	"slices"
)

// Addr extracts the IP address from a network address, and unmaps an IPv4-mapped one. It returns the zero Addr for a non-IP address.
func Addr(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok { // a fast path without formatting, because each request calls Addr
		return tcp.AddrPort().Addr().Unmap()
	}
	addrPort, _ := netip.ParseAddrPort(a.String())
	return addrPort.Addr().Unmap()
}

// Host returns the prefix that counts as a single host for rate limiting: a /32 for IPv4 or a /64 for IPv6.
func Host(addr netip.Addr) netip.Prefix { return Network(addr, 32, 64) }

// Network returns the network of addr, with a prefix length of bits4 for IPv4 and bits6 for IPv6.
// It returns the zero Prefix for the zero Addr.
func Network(addr netip.Addr, bits4, bits6 int) netip.Prefix {
	bits := bits6
	if addr = addr.Unmap(); addr.Is4() {
		bits = bits4
	}
	network, _ := addr.Prefix(bits)
	return network
}

// Contains reports whether any of the networks contains addr.
func Contains(networks []netip.Prefix, addr netip.Addr) bool {
	addr = addr.WithZone("") // no prefix contains an address with a zone
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(addr) })
}
