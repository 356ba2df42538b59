package metrics

import (
	"slices"
	"strconv"
	"sync/atomic"
	"time"
)

// bounds holds the upper bounds of a Histogram's buckets, in ascending order from 100 microseconds to 30 seconds.
var bounds = [...]time.Duration{
	100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second, 30 * time.Second,
}

// Histogram counts durations in fixed buckets, and keeps their sum. It is safe for concurrent use, and the zero value is ready to use.
type Histogram struct {
	buckets [len(bounds) + 1]atomic.Uint64 // the last bucket is +Inf
	sum     atomic.Int64                   // nanoseconds
}

// Observe counts d in the first bucket whose bound is at least d, or else in the +Inf bucket, and adds d to the sum. It does not allocate.
func (h *Histogram) Observe(d time.Duration) {
	i, _ := slices.BinarySearch(bounds[:], d)
	h.buckets[i].Add(1)
	h.sum.Add(int64(d))
}

// Collect emits the cumulative bucket counts as NAME_bucket, and the sum of all durations as NAME_sum. Durations are
// reported in seconds, so name must end in _seconds.
func (h *Histogram) Collect(name string, emit Emit) {
	n := uint64(0)
	for i := range h.buckets {
		n += h.buckets[i].Load()
		le := "+Inf"
		if i < len(bounds) {
			le = strconv.FormatFloat(bounds[i].Seconds(), 'g', -1, 64)
		}
		emit(name+"_bucket", float64(n), "le", le)
	}
	emit(name+"_sum", time.Duration(h.sum.Load()).Seconds())
}
