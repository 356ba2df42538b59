//go:build e2e

package cluster

import (
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// Raft's timeouts are random, so now and then the vote splits, and an election needs further rounds. A failure in fake time gets no
// second try, and must not depend on such luck. So there, a run with a split vote has no limits for its waits, and the elections are
// checked together.
const (
	electionsPerOverrun = 3 // one of so many elections may exceed the limit, and so may the first
	longestElection     = 3 // in limits
)

// waitElection waits for the successor of a leader that has just failed.
func (r *rig) waitElection(old *harness.Node) {
	r.t.Helper()
	if !harness.InFakeTime(r.t) {
		r.waitNewLeader(old)
		return
	}
	began := time.Now()
	defer time.AfterFunc(r.layout.firstRound, func() { r.record(event{Op: "split vote"}) }).Stop()
	r.waitNewLeader(old)
	r.elections = append(r.elections, time.Since(began))
}

func (r *rig) checkElections() {
	limit := r.limitInLayout(electionLimit)
	overruns := slices.DeleteFunc(slices.Clone(r.elections), func(took time.Duration) bool { return took <= limit })
	if len(overruns) == 0 {
		return
	}
	if len(overruns) > 1+(len(r.elections)-1)/electionsPerOverrun || slices.Max(overruns) > longestElection*limit {
		r.t.Errorf("I5: of %d elections, these took longer than %v: %v", len(r.elections), limit, overruns)
	}
}
