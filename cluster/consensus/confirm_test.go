package consensus

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Proves rule 23.3.
func TestConfirmationCountsOnlyLaterAnswersOfVotersInTheTerm(t *testing.T) {
	const term = 5
	three := []Server{{"leader", true}, {"b", true}, {"c", true}, {"learner", false}}
	demoted := []Server{{"leader", false}, {"b", true}, {"c", true}}
	for _, c := range []struct {
		name              string
		servers           []Server
		from              raft.ServerID
		sentEarlier       bool
		request, response uint64
		want              bool
	}{
		{"a voter", three, "b", false, term, term, true},
		{"a non-voter", three, "learner", false, term, term, false},
		{"a removed voter", three, "d", false, term, term, false},
		{"a late answer to an earlier request", three, "b", true, term, term, false},
		{"a voter in a later term", three, "b", false, term, term + 1, false},
		{"a request of an earlier term", three, "b", false, term - 1, term - 1, false},
		{"a leader that has demoted itself", demoted, "b", false, term, term, false},
		{"half of the voters", three[:2], "learner", false, term, term, false},
		{"a sole voter", three[:1], "learner", true, term, term, true},
	} {
		var a answerTracker
		answered := a.expect(c.from, c.request)
		round := a.nextRound()
		if !c.sentEarlier {
			answered = a.expect(c.from, c.request)
		}
		answered(c.response)
		if got := a.confirm(c.servers, "leader", term, round); got != c.want {
			t.Errorf("%s: confirmed = %v", c.name, got)
		}
	}
}

func TestConfirmationNeedsTheLeaderOfTheTerm(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		p := startOnlyVoter(t, testConfig(t.TempDir()))
		if err := p.ConfirmLeadership(t.Context(), p.Term()-1); !errors.Is(err, ErrNotLeader) {
			t.Errorf("an earlier term: %v", err)
		}
	})
}

// The hung disk keeps raft from noticing that the leader is alone.
func TestConfirmationFailsAtACutOffLeaderThatCannotStepDown(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g, disks := newGroupWithFaultyDisks(t, OneRegion)
		lead := g.waitLeader()
		term := lead.Term()
		disks[g.index(lead)].hang(t)
		waitFor(t, "a blocked write", func() bool { return lead.disk.stallDuration() > 0 })
		g.isolate(g.index(lead))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := lead.ConfirmLeadership(ctx, term); err == nil || !lead.IsLeader() {
			t.Errorf("ConfirmLeadership = %v, IsLeader = %v", err, lead.IsLeader())
		}
	})
}
