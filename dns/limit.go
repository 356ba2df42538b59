package dns

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/ratelimit"
)

const (
	// These limits apply per network to senders whose address is not validated by TCP or a cookie.
	answersPerSecond = 200
	answerBurst      = 200
	// limiterBuckets is the number of hash buckets. Networks in the same bucket share one limit.
	limiterBuckets = 1 << 16
)

// limiter rate-limits the UDP answers to each IPv4 /24 or IPv6 /56. Otherwise an attacker could flood a victim with answers
// by forging the victim's source address.
type limiter struct {
	seed sync.Once
	hash maphash.Seed
	// due holds the Unix time, in nanoseconds, at which each bucket regains its full burst.
	due [limiterBuckets]atomic.Int64
}

// allow counts an answer, and reports whether it is within the limit.
func (l *limiter) allow(from netip.Addr, now time.Time) bool {
	const each = int64(time.Second / answersPerSecond)
	l.seed.Do(func() { l.hash = maphash.MakeSeed() })
	network := ratelimit.Network(from, 24, 56)
	due, at := &l.due[maphash.Comparable(l.hash, network)%limiterBuckets], now.UnixNano()
	for {
		was := due.Load()
		next := max(was, at) + each
		if next > at+answerBurst*each {
			return false
		}
		if due.CompareAndSwap(was, next) {
			return true
		}
	}
}
