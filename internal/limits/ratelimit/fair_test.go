package ratelimit

import (
	"net/netip"
	"strconv"
	"testing"
	"time"
)

func ipv4(i int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, byte(i >> 8), byte(i)}) }

// ipv6 returns an address in the host-th /64 of a /48.
func ipv6(subnet byte, host int) netip.Addr {
	return netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 0, subnet, byte(host >> 8), byte(host), 15: 1})
}

func TestNoPartyTakesAllPlaces(t *testing.T) {
	app := AppConsumer([32]byte{1}, true)
	for name, consumer := range map[string]func(i int) Consumer{
		"room":    func(i int) Consumer { return app.InRoom(0).AsUser(strconv.Itoa(i)).From(ipv4(i)) },
		"user":    func(i int) Consumer { return app.InRoom(uint64(i)).AsUser("eve").From(ipv4(i)) },
		"address": func(i int) Consumer { return app.InRoom(uint64(i)).AsUser(strconv.Itoa(i)).From(ipv4(0)) },
		"subnet":  func(i int) Consumer { return app.InRoom(uint64(i)).AsUser(strconv.Itoa(i)).From(ipv6(0, i)) },
	} {
		const limit = 1000
		var places Places[string]
		var taken []Place
		for i := range limit {
			taken = append(taken, places.Acquire("app", limit, consumer(i).Within(App)))
		}
		if used := places.Used("app"); used < 900 || used > 950 {
			t.Errorf("one %s got %d of %d places", name, used, limit)
		}
		for i := limit; i < limit+40; i++ {
			other := app.InRoom(uint64(i)).AsUser(strconv.Itoa(i)).From(ipv6(byte(i-limit+1), 0))
			taken = append(taken, places.Acquire("app", limit, other.Within(App)))
			if !taken[i].Taken() {
				t.Fatalf("one %s has left only %d places", name, i-limit)
			}
		}
		for _, place := range taken {
			places.Release("app", place)
		}
		if places.Len() != 0 || places.spare != (Tally{}) {
			t.Errorf("%s: places are still counted after their release", name)
		}
	}
}

func TestPlacesHaveTheirLimit(t *testing.T) {
	for limit, want := range map[int]int{0: 200, 1: 1, 9: 9, 100: 100} {
		var places Places[string]
		for range 200 {
			places.Acquire("app", limit, Consumer{})
		}
		if got := places.Used("app"); got != want {
			t.Errorf("a limit of %d gave %d places, want %d", limit, got, want)
		}
	}
}

func TestNamesOfTwoAppsAreDifferentParties(t *testing.T) {
	one := AppConsumer([32]byte{1}, true).InRoom(7).AsUser("ann")
	two := AppConsumer([32]byte{1, 31: 1}, true).InRoom(7).AsUser("ann")
	var tally Tally
	tally.Add(one, 5)
	if rank := tally.Rank(two, 0); rank != (Rank{}) {
		t.Errorf("the other app's rank is %v", rank)
	}
}

func TestCountingAllocatesNothing(t *testing.T) {
	var tally Tally
	var places Places[string]
	places.Acquire("app", 100, Consumer{})
	allocs := testing.AllocsPerRun(100, func() {
		h := AppConsumer([32]byte{1}, false).InRoom(7).AsUser("ann").From(ipv6(1, 1))
		tally.Add(h, 1)
		tally.Rank(h, 1)
		places.Release("app", places.Acquire("app", 100, h))
	})
	if allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestSubnetGetsTheLimitsOfFourHosts(t *testing.T) {
	const limit = 10
	var quota AddrQuota
	buckets, now := NewAddrBuckets(1, limit), time.Now()
	for name, allow := range map[string]func(netip.Addr) bool{
		"quota":   func(addr netip.Addr) bool { return quota.Acquire(addr, limit) },
		"buckets": func(addr netip.Addr) bool { return buckets.Allow(addr, now) },
	} {
		count := func(addr func(i int) netip.Addr) (allowed int) {
			for i := range 100 {
				if allow(addr(i)) {
					allowed++
				}
			}
			return allowed
		}
		oneHost := count(func(int) netip.Addr { return ipv6(1, 100) })
		itsNeighbours := count(func(i int) netip.Addr { return ipv6(1, i) })
		subnets := count(func(i int) netip.Addr { return ipv6(byte(2+i), 0) })
		mapped := count(func(i int) netip.Addr { return netip.AddrFrom16(ipv4(i).As16()) })
		if oneHost != limit || itsNeighbours != 3*limit || subnets != 100 || mapped != 100 {
			t.Errorf("%s: one host got %d, its neighbours %d, other subnets %d and IPv4 hosts %d", name, oneHost, itsNeighbours, subnets, mapped)
		}
	}
	quota.Release(ipv6(1, 100))
	if !quota.Acquire(ipv6(1, 99), limit) || quota.used.Used(Host(ipv6(1, 98))) != 0 {
		t.Error("a release or a refusal has left something counted")
	}
}
