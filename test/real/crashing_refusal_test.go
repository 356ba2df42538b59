//go:build e2e

package real

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

const (
	// firstRefusal is the length of a room's first quarantine or refusal in docs/reference/crash-loops.md. Each further one is twice as long.
	firstRefusal = 15 * time.Second
	maxAttempts  = 3
)

// refusalClock follows the refusals of one attempt at a case. A refusal ends by itself, so what a slow machine sees after that end says
// nothing about it.
type refusalClock struct {
	length        time.Duration // of the next refusal
	isLastAttempt bool
	isLate        bool
}

// repeatIfLate runs a case as a subtest, and starts it over if a refusal has ended before its checks.
func repeatIfLate(t *testing.T, name string, test func(*testing.T, *refusalClock)) {
	for attempt := 1; ; attempt++ {
		clock := &refusalClock{length: firstRefusal, isLastAttempt: attempt == maxAttempts}
		t.Run(name, func(t *testing.T) { test(t, clock) })
		if !clock.isLate {
			return
		}
	}
}

// check runs checks of a refusal that has begun no earlier than began, and reports whether they were in time. Any error within the
// refusal's length fails the test, and so does any error of the last attempt.
func (c *refusalClock) check(t *testing.T, began time.Time, checks []func() error) (isInTime bool) {
	t.Helper()
	for _, check := range checks {
		err := check()
		if passed := time.Since(began); passed >= c.length && !c.isLastAttempt {
			t.Logf("the case starts over, because its checks of a refusal of %v have taken %v (%v)", c.length, passed, err)
			c.isLate = true
			return false
		}
		harness.Check(t, err)
	}
	c.length *= 2
	return true
}
