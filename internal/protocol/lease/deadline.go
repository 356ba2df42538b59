// Package lease tracks how long a node or a backend may still act. Its clock keeps running while the machine is suspended.
//
// The holder of a lease compares its [Deadline] with the clock before it acts. A timer would not suffice, because a paused process
// can run other goroutines first when it resumes. The package starts no goroutines.
package lease

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// Forever is the duration of a lease that does not expire.
const Forever = time.Duration(math.MaxInt64 / 2)

// Deadline is the end of a lease. The zero value has expired, and a nil Deadline never expires. It is safe for concurrent use.
type Deadline struct {
	// Clock, if set, is the function from which the deadline reads the time, instead of the package's [Now].
	Clock func() time.Time

	until atomic.Pointer[time.Time]

	mu       sync.Mutex
	extended chans.Signal
}

// Now returns the current time from d.Clock, or from the package's [Now] if d.Clock is nil.
func (d *Deadline) Now() time.Time {
	if d.Clock != nil {
		return d.Clock()
	}
	return Now()
}

// Extend moves the end of the lease to sent plus granted, and wakes those who wait for it. sent is when the holder asked for the renewal,
// so the holder's deadline precedes the granter's. Extend never shortens the lease, because responses may arrive out of order.
func (d *Deadline) Extend(sent time.Time, granted time.Duration) {
	until := sent.Add(granted)
	d.mu.Lock()
	defer d.mu.Unlock()
	if old := d.until.Load(); old != nil && !until.After(*old) {
		return
	}
	d.until.Store(&until)
	d.extended.Broadcast()
}

// End makes the lease expire now. A later Extend starts it again.
func (d *Deadline) End() { d.until.Store(nil) }

// Left returns the time until the lease expires, or 0 if it has expired. For a nil Deadline, it returns Forever.
func (d *Deadline) Left() time.Duration {
	if d == nil {
		return Forever
	}
	if until := d.until.Load(); until != nil {
		return max(until.Sub(d.Now()), 0)
	}
	return 0
}

// Grant returns the duration of a lease that d's holder may grant to another holder: longest, or the time left of d if that is shorter.
func (d *Deadline) Grant(longest time.Duration) time.Duration { return min(longest, d.Left()) }

// Held reports whether the lease is valid now.
func (d *Deadline) Held() bool { return d == nil || d.HeldAt(d.Now()) }

// HeldAt reports whether the lease is valid at now, which the caller has just read from the deadline's clock. d must not be nil.
func (d *Deadline) HeldAt(now time.Time) bool {
	until := d.until.Load()
	return until != nil && now.Before(*until)
}

// Expired returns nil while the lease is valid. Otherwise it returns a channel that the next extension closes, so the caller checks again.
func (d *Deadline) Expired() <-chan struct{} {
	if d.Held() {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.Held() {
		return nil
	}
	return d.extended.Next()
}

// Wait blocks until the lease is valid. It returns false if done is closed first.
func (d *Deadline) Wait(done <-chan struct{}) bool {
	for extended := d.Expired(); extended != nil; extended = d.Expired() {
		select {
		case <-extended:
		case <-done:
			return false
		}
	}
	return true
}
