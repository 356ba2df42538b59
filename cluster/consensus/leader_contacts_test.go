package consensus

import (
	"testing"
	"time"
)

// Proves rule 1.12.
func TestSilenceCountsFromTheLastContactOfAnEarlierLeader(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		time.Sleep(5 * time.Second)
		old := g.waitLeader()
		if _, final := old.SilenceBefore(old.Term() + 1); final {
			t.Error("a replica answers for a term that it has not reached")
		}
		cut := time.Now()
		g.isolate(g.index(old))
		confirming := old.ConfirmLeadership(t.Context(), old.Term())
		next := g.waitLeader(old)
		g.heal()
		waitFor(t, "the old leader to follow", func() bool { return old.Term() == next.Term() })
		for i, p := range g.peers {
			silence, final := p.SilenceBefore(next.Term())
			if contact := time.Now().Add(-silence).Sub(cut); !final || contact.Abs() > 100*time.Millisecond || confirming == nil {
				t.Errorf("replica %d had its last contact %v after the cut; final: %v", i, contact, final)
			}
		}

		follower := g.follower()
		g.stopReplica(follower)
		restarted := g.startReplica(follower)
		waitFor(t, "raft to start", func() bool { return restarted.Term() > 0 })
		if silence, final := restarted.SilenceBefore(next.Term()); silence > time.Second || !final {
			t.Errorf("a replica that has just started claims %v of silence; final: %v", silence, final)
		}
	})
}
