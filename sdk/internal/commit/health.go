package commit

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// These times decide when the checks of the store change a backend's Health. sdk/js/backend/commit/health.js has the same rules and times.
const (
	// failAfter is how long a backend keeps its rooms while its store fails, counted from the start of the failed check. It lets the
	// backend reconnect after a brief outage, and still lets the rooms move within 10 s.
	failAfter = 7 * time.Second
	// recoverAfter is how long a store must work again before its backend is Healthy, so that the health does not flap with each call.
	recoverAfter = 2 * time.Second
)

// Health is the state of a store: Healthy, Degraded or Failed. It has the values of sdk.Health.
type Health uint32

const (
	Healthy  Health = 0
	Degraded Health = wire.LoadDegraded // the backend should get no new rooms
	Failed   Health = wire.LoadFailed   // the backend should give up its rooms
)

// storeHealth turns the results of a store's checks into a Health. A failed check makes it Degraded, and Failed if the store does not work
// again within a few seconds. It is Healthy again once the store has worked for recoverAfter.
type storeHealth struct {
	log *slog.Logger

	mu           sync.Mutex // guards the fields below
	degraded     bool       // a check has failed, and the store has not worked for recoverAfter since
	failsAt      time.Time  // when the health becomes Failed; zero while the store works
	failedCall   callKind   // the kind of call that failed in the last check, or 0 if that check found another store
	worksSince   time.Time  // the end of the last failure, or zero
	failedChecks int        // never falls
}

func (h *storeHealth) get() Health {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case !h.degraded:
		return Healthy
	case h.failsAt.IsZero() || time.Now().Before(h.failsAt):
		return Degraded
	}
	return Failed
}

func (h *storeHealth) failures() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failedChecks
}

func (h *storeHealth) checkFailed(err error, took time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.degraded {
		h.log.Error("the store fails, so this backend gives way to healthy ones", "err", err)
	}
	if h.failsAt.IsZero() {
		h.failsAt = time.Now().Add(failAfter - min(took, hangAfter)) // a longer check has made progress
	}
	call, _ := errors.AsType[bucketError](err)
	h.failedCall = call.kind
	h.degraded = true
	h.failedChecks++
}

func (h *storeHealth) checkPassed() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.worksLocked()
}

// callSucceeded counts the store as working again if a room's call of the kind that failed in the last check has succeeded. The health is
// then no longer Failed, but stays Degraded for recoverAfter. Waiting for the next check could take long, because that check may be queued
// behind the rooms' calls.
func (h *storeHealth) callSucceeded(kind callKind) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if kind == h.failedCall {
		h.worksLocked()
	}
}

func (h *storeHealth) worksLocked() {
	if !h.failsAt.IsZero() {
		h.failsAt = time.Time{}
		h.worksSince = time.Now()
	}
	if h.degraded && time.Since(h.worksSince) >= recoverAfter {
		h.degraded = false
		h.log.Info("the store works again, so this backend takes new rooms")
	}
}
