//go:build e2e

package cluster

import (
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// Raft's timeouts are random, so now and then the vote splits, and an election needs a further round. A failure in fake time gets no
// second try, and must not depend on such luck. So there, a third of a scenario's elections may overrun their limit, and the overrun
// does not count in the waits of that run. The time from the election to the next answer still has its full limit.

// waitElection waits for the successor of a leader that has just failed.
func (r *rig) waitElection(old *harness.Node) {
	r.t.Helper()
	began := time.Now()
	r.waitNewLeader(old)
	if overrun := time.Since(began) - r.limitInLayout(electionLimit); overrun > 0 && harness.InFakeTime(r.t) {
		r.record(event{Op: "election overrun", Began: time.Now().Add(-overrun).UnixNano()})
	}
}

func (r *rig) checkElections() {
	if overruns := r.count("election overrun"); overruns > (r.run+2)/3 {
		r.t.Errorf("I5: in %d runs, %d elections took longer than %v", r.run, overruns, r.limitInLayout(electionLimit))
	}
}
