package ratelimit

import (
	"net/netip"
	"time"
)

// hostsPerSubnet multiplies the limit of one address to give the limit of an IPv6 /48. One subscriber may control all of its 65,536 /64
// networks, but the /48 may as well be a site or a carrier's pool with many users.
const hostsPerSubnet = 4

// subnetOf returns the /48 of an IPv6 address.
func subnetOf(addr netip.Addr) (subnet netip.Prefix, ok bool) {
	return Network(addr, 32, 48), addr.Unmap().Is6()
}

// AddrQuota is a [Quota] for each [Host], and for each IPv6 /48. The zero value is ready to use.
type AddrQuota struct {
	used Quota[netip.Prefix]
}

// Acquire tries to reserve one resource for addr. limit applies to its host, and 0 means unlimited.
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

// Release undoes one successful Acquire.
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

// NewAddrBuckets returns buckets with the given refill rate and burst size for a host. A rate of 0 disables the limit.
func NewAddrBuckets(perSecond float64, burst int) AddrBuckets {
	return AddrBuckets{
		hosts:   NewBuckets[netip.Prefix](perSecond, burst),
		subnets: NewBuckets[netip.Prefix](hostsPerSubnet*perSecond, hostsPerSubnet*max(1, burst)),
	}
}

// Allow tries to take a token for addr, and reports whether it succeeded. A host above its own rate takes none from its subnet.
func (b AddrBuckets) Allow(addr netip.Addr, now time.Time) bool {
	subnet, hasSubnet := subnetOf(addr)
	return b.hosts.Allow(Host(addr), now) && (!hasSubnet || b.subnets.Allow(subnet, now))
}
