package ratelimit

import (
	"net/netip"
	"testing"
	"time"
)

func TestHostGroupsIPv6ByNetwork(t *testing.T) {
	for addr, want := range map[string]string{
		"1.2.3.4": "1.2.3.4/32", "::ffff:1.2.3.4": "1.2.3.4/32", "2001:db8:1:2:3:4:5:6": "2001:db8:1:2::/64", "fe80::1%eth0": "fe80::/64",
	} {
		if got := Host(netip.MustParseAddr(addr)); got.String() != want {
			t.Errorf("Host(%s) = %s, want %s", addr, got, want)
		}
	}
	if got := Host(netip.Addr{}); got.IsValid() {
		t.Errorf("Host of the zero address = %s", got)
	}
}

func TestBucketsAreBounded(t *testing.T) {
	b, now := NewBuckets[int](1, 2), time.Unix(0, 0)
	for key := range maxBuckets + 1000 {
		if !b.Allow(key, now) || len(b.buckets) > maxBuckets {
			t.Fatalf("key %d was rejected, or %d buckets are too many", key, len(b.buckets))
		}
	}
	now = now.Add(time.Minute)
	const busy, other = -1, -2
	b.Allow(busy, now)
	b.Allow(busy, now)
	for key := range maxBuckets / 4 {
		b.Allow(2*maxBuckets+key, now)
	}
	if b.Allow(busy, now) {
		t.Error("an empty bucket was evicted before the full ones")
	}
	if !b.Allow(other, now) || !b.Allow(other, now.Add(-time.Hour)) {
		t.Error("a key was rejected after the clock went back")
	}
}

func TestQuotaForgetsIdleKeys(t *testing.T) {
	var q Quota[string]
	if !q.Acquire("a", 1) || q.Acquire("a", 1) || !q.Acquire("b", 1) {
		t.Fatal("want one resource per key")
	}
	q.Release("a")
	if q.Len() != 1 || q.Used("b") != 1 {
		t.Errorf("after Release: %v", q.used)
	}
}

func TestHalfOpenEvictsAnOlderConnection(t *testing.T) {
	var h HalfOpen[int]
	h.Add(1, 1)
	if evicted, ok := h.Add(2, 1); !ok || evicted != 1 || h.Remove(1) || !h.Remove(2) {
		t.Errorf("Add = %d, %v; want connection 1 evicted", evicted, ok)
	}
}
