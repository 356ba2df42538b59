package admission

import (
	"sync"
	"time"
)

const (
	// quotaShare is the part of a quota up to which admission continues at full speed.
	quotaShare = 0.8
	// quotaWindow limits both the savings and the debts. The kernel's period is 100 ms by default.
	quotaWindow = 10 * time.Millisecond
)

// Quota slows admission down before the process has used up its CPU quota. The kernel would then stop all threads for the rest of its
// period, however many cores are idle.
type Quota struct {
	rate float64 // processor time that the process may use per unit of time
	used func() time.Duration

	mu       sync.Mutex
	lastAt   time.Time
	lastUsed time.Duration
	debt     time.Duration // how long the process would have to rest to be within rate; negative for savings
}

// NewQuota returns the Quota of a process that may use the given number of cores, or nil if cores is 0. The function used returns the
// processor time of the process.
func NewQuota(cores float64, used func() time.Duration) *Quota {
	if cores == 0 {
		return nil
	}
	return &Quota{rate: cores * quotaShare, used: used, lastAt: time.Now(), lastUsed: used()}
}

// wait takes at most quotaWindow, so that admission continues even if the connected clients alone need more than the share.
func (q *Quota) wait() {
	if q != nil {
		time.Sleep(q.settle())
	}
}

func (q *Quota) settle() (debt time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now, used := time.Now(), q.used()
	q.debt += time.Duration(float64(used-q.lastUsed)/q.rate) - now.Sub(q.lastAt)
	q.debt = min(max(q.debt, -quotaWindow), quotaWindow)
	q.lastAt, q.lastUsed = now, used
	return q.debt
}
