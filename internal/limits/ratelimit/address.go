package ratelimit

import (
	"net/netip"
	"time"
)

// hostsPerSubnet multiplies the limit of one address to give the limit of an IPv6 /48. One subscriber may control all of its 65,536 /64
// networks, but the /48 may as well be a site or a carrier's pool with many users.
const hostsPerSubnet = 4

// subnetOf returns the /48 of an IPv6 address. For any other address, also an IPv4-mapped one, ok is false.
func subnetOf(addr netip.Addr) (subnet netip.Prefix, ok bool) {
	return Network(addr, 32, 48), addr.Unmap().Is6()
}

// AddrQuota limits the resources, such as connections, that each [Host] and each IPv6 /48 use. The zero value is ready to use.
type AddrQuota struct {
	used Quota[netip.Prefix]
}

// Acquire tries to reserve one resource for addr, and reports whether it succeeded. limit applies to its host, hostsPerSubnet times as much
// to its IPv6 /48, and 0 means unlimited.
func (q *AddrQuota) Acquire(addr netip.Addr, limit int) bool {
	if !q.used.Acquire(Host(addr), limit) {
		return false
	}
	if subnet, ok := subnetOf(addr); ok && !q.used.Acquire(subnet, hostsPerSubnet*limit) {
		q.used.Release(Host(addr))
		return false
	}
	return true
}

// Release gives back the resource of one successful Acquire, for the host of addr and for its IPv6 /48.
func (q *AddrQuota) Release(addr netip.Addr) {
	q.used.Release(Host(addr))
	if subnet, ok := subnetOf(addr); ok {
		q.used.Release(subnet)
	}
}

// Len returns the number of hosts and subnets that use resources.
func (q *AddrQuota) Len() int { return q.used.Len() }

// AddrBuckets keeps a token bucket for each [Host], and for each IPv6 /48.
type AddrBuckets struct {
	hosts, subnets *Buckets[netip.Prefix]
}

// NewAddrBuckets returns token buckets with the given refill rate and burst size for a host, and hostsPerSubnet times both for an IPv6 /48.
// A rate of 0 disables the limit.
func NewAddrBuckets(perSecond float64, burst int) AddrBuckets {
	return AddrBuckets{
		hosts:   NewBuckets[netip.Prefix](perSecond, burst),
		subnets: NewBuckets[netip.Prefix](hostsPerSubnet*perSecond, hostsPerSubnet*max(1, burst)),
	}
}

// Allow tries to take a token from the bucket of addr's host and, for IPv6, from that of its /48, and reports whether both succeeded. A
// host above its own rate takes none from its subnet.
func (b AddrBuckets) Allow(addr netip.Addr, now time.Time) bool {
	subnet, hasSubnet := subnetOf(addr)
	return b.hosts.Allow(Host(addr), now) && (!hasSubnet || b.subnets.Allow(subnet, now))
}
