package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// leaseHolder holds this node's lease, its deadline, and the outcome of the latest renewals. The deadline is measured from when the last
// granted renewal was sent.
type leaseHolder struct {
	lease.Deadline
	lease atomic.Pointer[placement.Lease] // nil until the lease is open

	mu       sync.Mutex
	resigned bool      // the holder ignores granted renewals
	sentAt   time.Time // send time of the newest granted renewal
	index    uint64    // the leader's table index at the newest granted renewal
	failure  error     // the error of a failed renewal that was sent after sentAt, or nil
	extended chans.Signal
}

// leaseID returns the ID of this node's lease, or 0 before the lease is open.
func (h *leaseHolder) leaseID() wire.LeaseID {
	if l := h.lease.Load(); l != nil {
		return l.ID
	}
	return 0
}

// extend applies a granted renewal: it moves the deadline to duration after sent, stores the leader's table index, clears the last failure
// and wakes the waiters. It does nothing after resign, or if a later renewal was already granted, since responses may arrive out of order.
func (h *leaseHolder) extend(sent time.Time, duration time.Duration, index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if sent.After(h.sentAt) && !h.resigned {
		h.Extend(sent, duration)
		h.sentAt = sent
		h.index = index
		h.failure = nil
		h.extended.Broadcast()
	}
}

func (h *leaseHolder) recordFailure(sent time.Time, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if sent.After(h.sentAt) {
		h.failure = err
	}
}

func (h *leaseHolder) lastFailure() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failure
}

func (h *leaseHolder) hasResigned() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.resigned
}

// waitForRenewal waits until a renewal sent after the given time is granted, and returns the leader's table index. It fails if ctx ends.
func (h *leaseHolder) waitForRenewal(ctx context.Context, after time.Time) (index uint64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for err == nil && !h.sentAt.After(after) {
		err = h.extended.Await(ctx, &h.mu)
	}
	return h.index, err
}

// resign ends this node's lease early, and returns the time that it had left. Granted renewals are then ignored until resume.
func (h *leaseHolder) resign() (left time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	left = h.Left()
	h.resigned = true
	h.End()
	return left
}

// resume lets renewals extend this node's lease again, after resign has ended it early. The lease is valid after the next renewal.
func (h *leaseHolder) resume() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.resigned = false
}
