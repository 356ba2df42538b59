package metrics

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// MaxLabels is the maximum number of labels that a Tally counts separately.
const MaxLabels = 64

// Tally counts events by label, such as rejections by reason. The zero value is ready to use.
//
// Some labels come from untrusted peers. To bound its memory, a Tally keeps only the first MaxLabels labels and counts the
// rest as "other".
type Tally struct {
	mu     sync.Mutex
	counts map[string]int64
}

// Add adds n to the count of label, or to that of "other" if the label is new and the Tally already has MaxLabels labels.
func (t *Tally) Add(label string, n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = make(map[string]int64)
	}
	if _, known := t.counts[label]; !known && len(t.counts) >= MaxLabels {
		label = "other"
	}
	t.counts[label] += n
}

// Counts returns a copy of the counts, by label.
func (t *Tally) Counts() map[string]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.counts)
}

// Duration is a time.Duration that is safe for concurrent use. Its samples are in seconds.
type Duration struct{ nanos atomic.Int64 }

// Load returns the duration.
func (d *Duration) Load() time.Duration { return time.Duration(d.nanos.Load()) }

// Store sets the duration.
func (d *Duration) Store(to time.Duration) { d.nanos.Store(int64(to)) }

// Add atomically lengthens the duration by more.
func (d *Duration) Add(more time.Duration) { d.nanos.Add(int64(more)) }

// Raise stores the longer of the current duration and the given one, atomically.
func (d *Duration) Raise(to time.Duration) {
	for now := d.nanos.Load(); now < int64(to) && !d.nanos.CompareAndSwap(now, int64(to)); {
		now = d.nanos.Load()
	}
}
