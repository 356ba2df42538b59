package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Proves rule 1.12.
func TestOverlapNeedsAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		ask := func(voters int, silences ...time.Duration) (time.Duration, bool) {
			contacts := make(chan time.Time, voters)
			for _, silence := range silences {
				contacts <- now.Add(-silence)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			latest, ok := latestOfMajority(ctx, contacts, voters)
			return now.Sub(latest), ok
		}
		if silence, ok := ask(5, time.Hour, time.Second, time.Minute); !ok || silence != time.Second {
			t.Errorf("three of five voters: %v, %v", silence, ok)
		}
		if _, ok := ask(4, time.Hour, time.Hour); ok {
			t.Error("half of the voters are enough")
		}
	})
}

// Proves rule 1.12.
func TestOverlapShortensOnlyInheritedLeases(t *testing.T) {
	const limit, most = 9 * time.Second, 3 * time.Second
	began := time.Now()
	start := func(term uint64, silence time.Duration) *LeaseGranter {
		g := new(LeaseGranter)
		g.StartTerm(2, leases(1), began)
		g.CountFrom(term, began.Add(-silence), most)
		return g
	}
	renewed, paused := start(2, time.Second), start(2, time.Second)
	_, _ = renewed.recordRenewal(renewRequest{Lease: 1}, began)
	paused.AllowForPause(began.Add(time.Minute))
	for name, test := range map[string]struct {
		granter *LeaseGranter
		end     time.Duration
	}{
		"an election":                {start(2, time.Second), limit - time.Second},
		"a long outage":              {start(2, time.Hour), limit - most},
		"an answer for another term": {start(1, time.Second), limit},
		"a renewal in this term":     {renewed, limit},
		"a pause of this leader":     {paused, time.Minute + limit},
	} {
		early := test.granter.MarkOverdue(leases(1), began.Add(test.end-1), limit)
		if due := test.granter.MarkOverdue(leases(1), began.Add(test.end), limit); len(early) != 0 || len(due) != 1 {
			t.Errorf("%s: the lease does not end after %v", name, test.end)
		}
	}
}
