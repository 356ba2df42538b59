package lease

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLeaseCountsFromTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Deadline
		sent := d.Now()
		time.Sleep(300 * time.Millisecond)
		d.Extend(sent, time.Second)
		d.Extend(sent.Add(-time.Minute), time.Second) // a late response to an earlier request
		if left := d.Left(); left != 700*time.Millisecond {
			t.Errorf("%v are left, want 700ms", left)
		}
		time.Sleep(700 * time.Millisecond)
		if d.Held() {
			t.Error("the lease is held at its deadline")
		}
	})
}

func TestWaitIgnoresAGrantThatHasAlreadyExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Deadline
		start := d.Now()
		time.AfterFunc(2*time.Second, func() { d.Extend(start, time.Second) })
		time.AfterFunc(3*time.Second, func() { d.Extend(d.Now(), time.Second) })
		if !d.Wait(nil) || time.Since(start) != 3*time.Second {
			t.Errorf("Wait returned after %v, want 3s", time.Since(start))
		}
		d.End()
		done := make(chan struct{})
		close(done)
		if d.Wait(done) {
			t.Error("Wait reports a lease that has ended")
		}
	})
}

// Rule 2.3: A lease also counts the time in which its machine is suspended. The rates of two clocks may differ by 2 %.
func TestClockCountsSuspensionsAndIgnoresWallClockJumps(t *testing.T) {
	sinceBoot, measurements := time.Hour, 0
	c := newClock(func() time.Duration { measurements++; return sinceBoot })
	for _, step := range []struct {
		what                    string
		suspend, wallLead, want time.Duration
		measurements            int
	}{
		{"an ordinary reading", 0, time.Microsecond, 0, 1},
		{"a suspension", time.Minute, time.Minute, time.Minute, 2},
		{"the next reading", 0, time.Minute, time.Minute, 2},
		{"a wall clock that is set forward", 0, 2 * time.Hour, time.Minute, 3},
		{"a wall clock that is set back", 0, -time.Hour, time.Minute, 4},
	} {
		sinceBoot += step.suspend
		if got := c.suspendedFor(step.wallLead); got != step.want || measurements != step.measurements {
			t.Errorf("after %s: suspended for %v with %d measurements, want %v with %d", step.what, got, measurements, step.want, step.measurements)
		}
	}
}

func BenchmarkHeld(b *testing.B) {
	var d Deadline
	d.Extend(Now(), time.Hour)
	for b.Loop() {
		d.Held()
	}
}
