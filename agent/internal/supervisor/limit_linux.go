package supervisor

import (
	"context"
	"os"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	// The pause between two checks of a tree's memory is the time that the tree would need to reach its limit at fastestGrowth, in bytes a
	// second. It is at least minCheckInterval, and at most maxCheckInterval.
	fastestGrowth    = 2 << 30
	minCheckInterval = 100 * time.Millisecond
	maxCheckInterval = time.Second
	// measureCost is the pause after a measurement, for each GiB of resident memory that was measured.
	measureCost = 200 * time.Millisecond
	// confirmDelay is the time between the two measurements that must both exceed the limit.
	confirmDelay = 20 * time.Millisecond
)

var pageSize = int64(os.Getpagesize())

// memoryWatch detects that a process tree exceeds its memory limit. Measuring is slow, so the watch keeps an upper estimate from the
// kernel's counters, and measures only when the estimate is above the limit. An idle tree costs one small read for each process.
type memoryWatch struct {
	supervisor int
	limit      int64
	estimate   int64               // the last measurement, and all growth since
	last       map[int]processStat // of the last check
}

// awaitExcess checks the process tree's memory at intervals, more often as it nears limit. It returns the measured bytes once they exceed
// limit, or 0 when ctx ends.
func (c *child) awaitExcess(ctx context.Context, limit int64) int64 {
	w := memoryWatch{supervisor: c.cmd.Process.Pid, limit: limit}

	// Each sleep ends at a multiple of minCheckInterval, so that all process trees wake together and share one listing of /proc.
	for wait := minCheckInterval; chans.Sleep(ctx, time.Until(time.Now().Add(wait).Truncate(minCheckInterval))); {
		pids := machine.descendants(w.supervisor)
		resident := w.addGrowth(pids)

		wait = 0
		if w.estimate > limit {
			w.estimate = w.measure(ctx, pids)
			wait = time.Duration(float64(resident) / (1 << 30) * float64(measureCost))
		}
		if w.estimate > limit {
			return w.estimate
		}

		untilFull := time.Duration(float64(limit-w.estimate) / fastestGrowth * float64(time.Second))
		wait = min(max(wait, untilFull, minCheckInterval), maxCheckInterval)
	}
	return 0
}

// addGrowth adds the growth of the processes' resident sizes since the last check to the memory estimate, and returns the sum of those
// sizes. It counts page faults too, because a write to a shared page copies that page without changing any resident size.
func (w *memoryWatch) addGrowth(pids []int) (resident int64) {
	current := make(map[int]processStat, len(pids))
	for _, pid := range pids {
		s, ok := readStat(pid)
		if !ok {
			continue
		}

		current[pid] = s
		last := w.last[pid]
		w.estimate += (max(s.resident-last.resident, 0) + max(s.faults-last.faults, 0)) * pageSize
		resident += s.resident * pageSize
	}
	w.last = current
	return resident
}

// measure returns the tree's memory. If the result is above the limit, it lists the processes again after confirmDelay, and returns a
// second measurement instead. The processes are read one after another, so a fork or an exit in between can make pages count twice.
func (w *memoryWatch) measure(ctx context.Context, pids []int) int64 {
	first := measure(pids)
	if first <= w.limit {
		return first
	}

	chans.Sleep(ctx, confirmDelay)
	machine.forget()
	return measure(machine.descendants(w.supervisor))
}
