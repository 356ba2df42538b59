package overload

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A rest is a pause in admitting new clients. workTime is the least time between two rests, so that admission always makes progress.
	workTime = 2 * time.Millisecond
	// lateRest is the length of a rest while connected clients' input waits too long. It leaves them three quarters of the slots' time.
	lateRest = 3 * workTime

	// quotaShare is the fraction of a CPU quota up to which the intake of new clients continues at full speed. Above it, the
	// intake gets only about the fraction leastShare of the quota.
	quotaShare = 0.8
	leastShare = 0.1
	// The longest pause in admission that the CPU quota may demand depends on the quota's size, and lies between these two limits. It stays
	// well below the kernel's period of 100 ms by default, and below stuckAfter.
	minRestLimit = 10 * time.Millisecond
	maxRestLimit = 50 * time.Millisecond
	// quotaRefresh is how often the CPU quota is read again, because a container may be resized.
	quotaRefresh = 5 * time.Second
)

// rests decides when the admission of new clients pauses, and for how long: while the input of connected clients is late, or the process is
// close to its CPU quota.
type rests struct {
	quota  *Quota      // may be nil
	isLate atomic.Bool // set by the Monitor

	mu  sync.Mutex // also guards quota
	end time.Time  // of the last rest
}

// left returns how much longer the admission of new clients must pause, which is at most 0 if it may go on. If the last pause ended at
// least workTime ago, left first begins a new one if the CPU quota demands that, or if the input of connected clients is late.
func (r *rests) left() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Sub(r.end) >= workTime {
		length := r.quota.settle(now)
		if r.isLate.Load() {
			length = max(length, lateRest)
		}
		r.end = now.Add(length)
	}
	return r.end.Sub(now)
}

// Quota slows the intake of new clients down before the process has used up its CPU quota. The kernel would then stop all threads for
// the rest of its period, however many cores are idle.
type Quota struct {
	read func() float64
	used func() time.Duration

	cores    float64
	readAt   time.Time
	lastAt   time.Time
	lastUsed time.Duration
	debt     time.Duration // how long the process would have to rest to be within its share; negative for savings
}

// NewQuota returns the Quota of a process. read returns the number of cores that the process may use, or 0 for no limit. used returns
// the processor time that it has used so far.
func NewQuota(read func() float64, used func() time.Duration) *Quota {
	return &Quota{read: read, used: used, lastAt: time.Now(), lastUsed: used()}
}

// settle returns how long the intake of new clients should pause so that the process stays within quotaShare of its CPU quota. It keeps
// a bounded debt, which grows with the processor time used since its last call and shrinks as time passes. Without a quota it returns 0.
func (q *Quota) settle(now time.Time) time.Duration {
	if q == nil {
		return 0
	}

	if now.Sub(q.readAt) >= quotaRefresh {
		q.cores = q.read()
		q.readAt = now
	}
	if q.cores == 0 {
		return 0
	}

	used := q.used()
	q.debt += time.Duration(float64(used-q.lastUsed)/(q.cores*quotaShare)) - now.Sub(q.lastAt)
	q.lastAt = now
	q.lastUsed = used

	limit := min(max(time.Duration(float64(workTime)/(q.cores*leastShare)), minRestLimit), maxRestLimit)
	q.debt = min(max(q.debt, -minRestLimit), limit)
	return max(q.debt, 0)
}
