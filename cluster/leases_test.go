package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 1.10.
func TestTimesOfProfilesAreSafe(t *testing.T) {
	for _, profile := range []uint8{placement.OneRegion, placement.MultiRegion} {
		if err := TimesOf(profile).Validate(); err != nil {
			t.Errorf("profile %d: %v", profile, err)
		}
	}
}

// The voters give up a dead leader after the heartbeat timeout and one check.
// A new connection, the pre-vote, the vote and the first commit then take seven round trips.
func TestLeasesAllowForAnElectionAcrossTheWorld(t *testing.T) {
	const roundTrip = 280 * time.Millisecond
	notice := raftTiming(placement.MultiRegion).Heartbeat + 100*time.Millisecond
	times := TimesOf(placement.MultiRegion)
	if election := notice + 7*roundTrip; election > times.FailOver {
		t.Errorf("an election without a second round can take %v, but the times are %+v", election, times)
	}
}

func TestNodeWithoutALeaseDoesNotCountAsRenewedInThisTerm(t *testing.T) {
	now, times := time.Now(), TimesOf(placement.MultiRegion)
	w := renewalWatch{now: func() time.Time { return now }, times: func() Times { return times }}
	w.startTerm()
	now = now.Add(time.Minute)
	w.record("renewed", renewRequest{Profile: placement.MultiRegion, AgeMillis: uint32(times.Renew.Milliseconds())})
	for _, profile := range []uint8{placement.OneRegion, placement.MultiRegion} { // a node may not know of a new profile yet
		w.record("without a lease", renewRequest{Profile: profile, Level: placement.MaxLevel, AgeMillis: uint32(TimesOf(profile).Lease.Milliseconds())})
	}
	if _, ok := w.renewedAt["renewed"]; !ok || len(w.renewedAt) != 1 {
		t.Errorf("the watch has %v, want only the renewed node", w.renewedAt)
	}
}

func TestUnsafeTimesAreRefused(t *testing.T) {
	good := TimesOf(placement.OneRegion)
	for name, change := range map[string]func(*Times){
		"nothing":                    func(t *Times) { *t = Times{} },
		"held after its end":         func(t *Times) { t.ExpireAfter = t.Lease + time.Second },
		"fail-over ends leases":      func(t *Times) { t.FailOver = t.Lease - t.Renew },
		"three losses end a lease":   func(t *Times) { t.Renew = t.Lease/4 + 1; t.FailOver = 0 },
		"a slow network ends leases": func(t *Times) { t.RoundTrip = time.Second },
	} {
		times := good
		change(&times)
		if err := times.Validate(); err == nil {
			t.Errorf("%s: %+v is accepted", name, times)
		}
	}
}

func leases(ids ...wire.LeaseID) (out []placement.Lease) {
	for _, id := range ids {
		out = append(out, placement.Lease{ID: id})
	}
	return out
}

// Rule 1.10: No node acts after its lease has expired, except for an app that serves without a quorum. The node counts from
// when it sent a renewal, and the leader from when it received it. A margin covers clock drift. A new leader expires no lease
// immediately.
//
// The leader never ends a lease that its node still holds, despite delays and clock drift.
func TestLeaseExpiresAtItsNodeFirst(t *testing.T) {
	times := TimesOf(placement.OneRegion)
	start := time.Unix(0, 0)
	for _, late := range []time.Duration{0, 300 * time.Millisecond, 5 * time.Second} {
		var h leaseHolder
		var g LeaseGranter
		g.StartTerm(1, leases(1), start)
		sent := start.Add(10 * time.Second)
		received := sent.Add(late)
		if !g.accepts(1, received) {
			t.Fatal("the leader rejected a renewal")
		}
		h.extend(sent, times.Lease, 0)
		h.Clock = func() time.Time { return received }
		until, held := received.Add(h.Left()), h.Held()
		if held != (late < times.Lease) {
			t.Fatalf("%v late: held %v", late, held)
		}
		// Assume the worst drift: the leader's clock runs 1% fast, and the holder's clock runs 1% slow.
		end := sent.Add(until.Sub(sent) * 102 / 100)
		if over := g.MarkOverdue(leases(1), end, times.ExpireAfter); len(over) > 0 {
			t.Errorf("%v late: ended while the lease is held", late)
		}
		if over := g.MarkOverdue(leases(1), received.Add(times.ExpireAfter), times.ExpireAfter); len(over) != 1 {
			t.Errorf("%v late: a dead lease is not ended", late)
		}
	}
}

// Responses to renewals may arrive out of order. A late response must not move the deadline back.
func TestLateResponseDoesNotShortenALease(t *testing.T) {
	var h leaseHolder
	start := time.Unix(0, 0)
	h.extend(start.Add(time.Second), time.Minute, 0)
	h.extend(start, time.Minute, 0)
	if h.Clock = func() time.Time { return start }; h.Left() != 61*time.Second {
		t.Errorf("%v are left", h.Left())
	}
}

// A new leader has no record of earlier renewals, so it must treat every lease as just renewed.
//
// Proves rule 1.10.
func TestNewLeaderExpiresNoLeaseAtOnce(t *testing.T) {
	var g LeaseGranter
	start := time.Unix(0, 0)
	if g.accepts(1, start) {
		t.Error("a renewal was accepted before leading")
	}
	g.StartTerm(1, leases(1, 2), start)
	g.accepts(1, start.Add(5*time.Second))
	if over := g.MarkOverdue(leases(1, 2), start.Add(7*time.Second), 7500*time.Millisecond); len(over) != 0 {
		t.Errorf("ended %v", over)
	}
	if over := g.MarkOverdue(leases(1, 2), start.Add(7500*time.Millisecond), 7500*time.Millisecond); !slices.Equal(over, leases(2)) {
		t.Errorf("ended %v, not the one that is silent", over)
	}
	g.EndTerm()
	if over := g.MarkOverdue(leases(1, 2), start.Add(time.Hour), 7500*time.Millisecond); len(over) != 0 {
		t.Errorf("ended %v without leading", over)
	}
	g.StartTerm(1, leases(1, 2), start.Add(time.Hour))
	if over := g.MarkOverdue(leases(1, 2), start.Add(time.Hour+time.Second), 7500*time.Millisecond); len(over) != 0 {
		t.Errorf("ended %v at the begin of another leadership", over)
	}
}

// The leader rejects a renewal that arrives while it is committing the end of the lease.
//
// Proves rule 1.10.
func TestLeaseThatIsBeingEndedIsGrantedNothing(t *testing.T) {
	var g LeaseGranter
	start := time.Unix(0, 0)
	g.StartTerm(1, leases(1, 2), start)
	now := start.Add(time.Minute)
	g.accepts(2, now)
	if over := g.MarkOverdue(leases(1, 2), now, time.Second); !slices.Equal(over, leases(1)) {
		t.Fatalf("ended %v, not the one that is silent", over)
	}
	for _, when := range []string{"once it is to be ended", "when the leader was paused"} {
		if g.accepts(1, now) || !g.accepts(2, now) {
			t.Errorf("%s: a renewal was accepted for lease 1, or none for lease 2", when)
		}
		if over := g.MarkOverdue(leases(1, 2), now, time.Second); !slices.Equal(over, leases(1)) {
			t.Errorf("%s: ended %v", when, over)
		}
		now = now.Add(time.Minute)
		g.AllowForPause(now)
	}
	g.StartTerm(1, leases(1, 2), now) // the lease is still open, so a new term clears its overdue mark
	if !g.accepts(1, now) {
		t.Error("a lease that was not ended cannot be renewed")
	}
}

// The leader ends all overdue leases in one entry, instead of waiting for a commit per lease.
func TestDeadLeasesEndTogether(t *testing.T) {
	n := startNode(t, Config{})
	var ids []wire.LeaseID
	for i := range 60 {
		r, err := n.commit(t.Context(), &placement.OpenLease{NodeID: fmt.Sprint("b", i)})
		if err != nil || r.Outcome != placement.Done {
			t.Fatal(r, err)
		}
		ids = append(ids, r.Node)
	}
	before := n.leader.stats.Batches.Load()
	n.leader.granter.mu.Lock()
	for _, id := range ids {
		n.leader.granter.leases[id] = leaseState{renewedAt: n.cfg.Now().Add(-n.state.times().ExpireAfter)}
	}
	n.leader.granter.mu.Unlock()
	for open := true; open; { // the leader expires leases once per second
		changed := n.table.Changed()
		_, first := n.table.Lease(ids[0])
		_, last := n.table.Lease(ids[len(ids)-1])
		if open = first || last; open {
			<-changed
		}
	}
	if batches := n.leader.stats.Batches.Load() - before; batches > 1 {
		t.Errorf("they were ended by %d batches", batches)
	}
}

// The timeout of a new lease starts when the leader first checks that lease.
func TestLeaseOpenedWhileLeading(t *testing.T) {
	var g LeaseGranter
	start := time.Unix(0, 0)
	g.StartTerm(1, nil, start)
	later := start.Add(time.Hour)
	if over := g.MarkOverdue(leases(3), later, time.Second); len(over) != 0 {
		t.Errorf("ended %v at first sight", over)
	}
	if over := g.MarkOverdue(leases(3), later.Add(time.Second), time.Second); len(over) != 1 {
		t.Error("never ended")
	}
}

// A renewal is granted only if the voters confirm the term that has recorded it, and its lease is still open then.
//
// Proves rule 1.10.
func TestRenewalsOfALostLeadershipAreNotGranted(t *testing.T) {
	n := startNode(t, Config{NodeID: "a"})
	opened, err := n.commit(t.Context(), &placement.OpenLease{NodeID: "b"})
	if err != nil || opened.Outcome != placement.Done {
		t.Fatal(opened, err)
	}
	var g LeaseGranter
	g.StartTerm(7, nil, n.cfg.Now())
	if term, err := g.Renew(n.table, opened.Node, 0, true, n.cfg.Now()); term != 7 || err != nil {
		t.Errorf("Renew = %d, %v, want the term 7", term, err)
	}
	if _, err := AnswerRenewal(n.table, opened.Node, false); !errors.Is(err, ErrNoLeader) {
		t.Errorf("without a confirmation: %v", err)
	}
	if _, err := AnswerRenewal(n.table, opened.Node, true); err != nil {
		t.Errorf("with a confirmation: %v", err)
	}
	if _, err := n.commit(t.Context(), &placement.EndLease{Lease: opened.Node, At: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := AnswerRenewal(n.table, opened.Node, true); !errors.Is(err, ErrLeaseOver) {
		t.Errorf("after the end of the lease: %v", err)
	}
}

func (g *LeaseGranter) accepts(id wire.LeaseID, now time.Time) bool {
	_, err := g.recordRenewal(renewRequest{Lease: id}, now)
	return err == nil
}

func TestTableIsStuckOnlyWhileTheLeadersAdvances(t *testing.T) {
	var s tableStall
	var h leaseHolder
	for _, step := range []struct {
		applied, leaders uint64
		want             int64
	}{{5, 6, 0}, {5, 6, 0}, {5, 6, 0}, {5, 7, 1}, {5, 9, 2}, {5, 9, 2}, {6, 10, 0}} {
		h.index = step.leaders
		if s.observe(step.applied, &h); s.intervals.Load() != step.want {
			t.Errorf("%+v: stuck for %d intervals", step, s.intervals.Load())
		}
	}
}
