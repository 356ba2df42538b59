package consensus

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// The leader is stopped repeatedly under load. Every acknowledged entry survives and the tables converge.
//
// Proves rule 24.1.
func TestAcknowledgedEntriesSurviveLeaderLoss(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		node := g.waitLeader().commit(t, &placement.OpenLease{NodeID: "n"})[0].Node
		backend := g.waitLeader().commit(t, &placement.Register{App: wire.AppID{1}, BackendName: "s", Node: node})[0].Backend
		var acknowledged []wire.RoomID
		next := wire.RoomID(1)
		const rounds = 8
		for range rounds {
			lead := g.waitLeader()
			stopped := make(chan struct{})
			half := make(chan struct{})
			go func() { // keeps proposing while the leader is being stopped
				defer close(stopped)
				for i := range 20 {
					results, err := lead.Propose([][]byte{placement.AppendEntry(nil, &placement.Create{App: wire.AppID{1}, Room: next, Backend: backend})})
					if err == nil && results[0].Outcome == placement.Done {
						acknowledged = append(acknowledged, next)
					}
					next++
					if i == 10 {
						close(half)
					}
				}
			}()
			<-half
			i := g.index(lead)
			g.stopReplica(i)
			<-stopped
			g.waitLeader()
			g.startReplica(i)
		}
		g.waitConverged()
		if len(acknowledged) < 10*rounds {
			t.Errorf("only %d of %d proposals were acknowledged", len(acknowledged), 20*rounds)
		}
		for _, s := range acknowledged {
			if _, ok := g.waitLeader().table.Lookup(wire.AppID{1}, s); !ok {
				t.Errorf("room %s was acknowledged and is lost", s)
			}
		}
	})
}

func TestReplicaThatWasAwayCatchesUpAtOnce(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		lead := g.waitLeader()
		away := g.follower()
		g.stopReplica(away)
		for i := range 60 { // each failed replication increases raft's backoff
			lead.commit(t, &placement.OpenLease{NodeID: strconv.Itoa(i)})
			time.Sleep(100 * time.Millisecond)
		}
		begun := time.Now()
		p := g.startReplica(away)
		if err := p.table.WaitIndex(t.Context(), lead.table.Index()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took > 8*time.Second { // raft's own backoff reaches 10 s
			t.Errorf("the replica took %v to catch up, want at most 8s", took)
		}
	})
}

// After a restart of all replicas, the table is unchanged and indexes keep increasing.
func TestAllReplicasStartAgain(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		g.waitLeader().createRooms(t, 50)
		g.waitConverged()
		rows, index := g.waitLeader().table.Stats(), g.waitLeader().table.Index()
		for i := range g.peers {
			g.stopReplica(i)
		}
		for i := range g.peers {
			g.startReplica(i)
		}
		lead := g.waitLeader()
		g.waitConverged()
		if lead.table.Stats() != rows {
			t.Error("the table differs")
		}
		if r := lead.commit(t, &placement.OpenLease{NodeID: "late"}); uint64(r[0].Node) <= index {
			t.Errorf("index %d after %d", r[0].Node, index)
		}
	})
}

// If the leader has discarded entries that a follower needs, the follower receives a snapshot and then the later entries.
func TestFollowerFarBehindGetsASnapshot(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		away := g.follower()
		g.stopReplica(away)
		lead := g.waitLeader()
		lead.createRooms(t, 6000)
		lead.takeSnapshot()
		if n := lead.disk.stats.Snapshots.Load(); n != 1 {
			t.Fatalf("%d snapshots", n)
		}
		lead.commit(t, &placement.OpenLease{NodeID: "later"})
		g.startReplica(away)
		g.waitConverged()
		if n, err := g.peers[away].snaps.List(); err != nil || len(n) == 0 {
			t.Errorf("the replica got no snapshot: %v", err)
		}
		g.stopReplica(away)
		g.startReplica(away)
		g.waitConverged()
	})
}

func TestLeadershipIsHandedOver(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, func(_ int, cfg *Config) { cfg.Timing = stableTiming() })
		lead := g.waitLeader()
		to := g.follower()
		if err := lead.TransferLeadership(t.Context(), g.ids[to]); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "the successor", g.peers[to].IsLeader)
		waitFor(t, "the old leader to learn of it", func() bool {
			id, ok := lead.Leader()
			return ok && id == g.ids[to]
		})
		if _, err := lead.Propose([][]byte{placement.AppendEntry(nil)}); !errors.Is(err, ErrNotLeader) {
			t.Errorf("the old leader failed a proposal with %v", err)
		}
		if err := lead.TransferLeadership(t.Context(), ""); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a follower hands over: %v", err)
		}
		if err := g.peers[to].TransferLeadership(t.Context(), "unknown"); err == nil {
			t.Error("transfer to an unknown server succeeded")
		}
	})
}

func TestReplicaJoinsIsPromotedDemotedAndRemoved(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, func(_ int, cfg *Config) { cfg.Timing = stableTiming() })
		g.waitLeader().createRooms(t, 100)
		late := g.addNonvoter()
		g.waitConverged()
		lead, ctx := g.waitLeader(), t.Context()
		step := func(err error, want ...string) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			if got := g.voters(); !slices.Equal(got, want) {
				t.Fatalf("voters %v, want %v", got, want)
			}
		}
		a, b, c, d := g.ids[0], g.ids[1], g.ids[2], g.ids[late]
		step(nil, a, b, c)
		step(lead.Promote(ctx, d), a, b, c, d)
		step(lead.Promote(ctx, d), a, b, c, d)
		step(lead.Demote(ctx, d), a, b, c)
		step(lead.Promote(ctx, d), a, b, c, d)
		if err := lead.Promote(ctx, "unknown"); err == nil {
			t.Error("a replica that is not there was promoted")
		}
		if err := g.peers[late].Remove(ctx, a); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a follower removes a replica: %v", err)
		}

		// The replica is removed during a partition, so it still considers itself a voter.
		g.isolate(late)
		step(lead.Remove(ctx, d), a, b, c)
		term := lead.Term()
		g.heal()
		time.Sleep(4 * stableTiming().Election) // gives the removed replica time to start an election
		if !lead.IsLeader() || lead.Term() != term {
			t.Errorf("the leader of term %d is in term %d, leading: %v", term, lead.Term(), lead.IsLeader())
		}
		if id, ok := g.peers[late].Leader(); ok {
			t.Errorf("the removed replica follows %s", id)
		}
		g.stopReplica(late)

		// After a wipe, the replica can rejoin at its old address under a new ID.
		if err := Wipe(g.dirs[late]); err != nil {
			t.Fatal(err)
		}
		g.ids[late] = "n3.2"
		if err := lead.AddNonvoter(ctx, g.ids[late]); err != nil {
			t.Fatal(err)
		}
		g.startReplica(late)
		g.waitConverged()
	})
}

// A removed leader steps down but keeps running.
func TestLeaderThatIsRemovedStepsDown(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, func(_ int, cfg *Config) { cfg.Timing = stableTiming() })
		lead := g.waitLeader()
		if err := lead.Remove(t.Context(), lead.cfg.ID); err != nil {
			t.Fatal(err)
		}
		next := g.waitLeader(lead)
		waitFor(t, "the old leader to stop", func() bool { return !lead.IsLeader() })
		next.commit(t, &placement.OpenLease{NodeID: "n"})
		select {
		case <-lead.ended:
			t.Errorf("the replica ended with %v", lead.err)
		default:
		}
	})
}

// Raft records votes by address, so two replicas must never use the same raft address.
func TestAddressOfAServerIsItsID(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, func(_ int, cfg *Config) { cfg.Timing = stableTiming() })
		late, lead := g.addNonvoter(), g.waitLeader()
		if err := lead.Promote(t.Context(), g.ids[late]); err != nil {
			t.Fatal(err)
		}
		lead.commit(t, &placement.OpenLease{NodeID: "n"}) // a replica with this entry also has the new configuration
		g.waitConverged()
		for _, p := range g.peers {
			if addr, id := p.raft.Load().LeaderWithID(); string(addr) != lead.cfg.ID || string(id) != lead.cfg.ID {
				t.Errorf("%s has %s at %s as its leader, want %s", p.cfg.ID, id, addr, lead.cfg.ID)
			}
			servers := p.raft.Load().GetConfiguration().Configuration().Servers
			if len(servers) != 4 {
				t.Errorf("%s knows %d servers", p.cfg.ID, len(servers))
			}
			for _, s := range servers {
				if string(s.Address) != string(s.ID) {
					t.Errorf("%s has server %s at %s", p.cfg.ID, s.ID, s.Address)
				}
			}
		}
	})
}

func TestTickIsCommittedEverywhereAndChangesNothing(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, func(_ int, cfg *Config) { cfg.Timing = stableTiming() })
		lead := g.waitLeader()
		before := lead.table.Stats()
		first, err := lead.CommitNoop(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		second, err := lead.CommitNoop(t.Context())
		if err != nil || second <= first {
			t.Fatalf("tick %d after %d, %v", second, first, err)
		}
		for _, p := range g.peers {
			if err := p.table.WaitIndex(t.Context(), second); err != nil {
				t.Fatal(err)
			}
		}
		if after := lead.table.Stats(); after != before {
			t.Errorf("%+v became %+v", before, after)
		}
		if _, err := g.peers[g.follower()].CommitNoop(t.Context()); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a follower's tick: %v", err)
		}
		if lead.LastIndex() < second || lead.CommitIndex() < second || lead.raft.Load().AppliedIndex() < second {
			t.Errorf("last %d, committed %d, applied %d after tick %d", lead.LastIndex(), lead.CommitIndex(), lead.raft.Load().AppliedIndex(), second)
		}
	})
}

func TestLeaderWithoutAMajorityGetsNoTick(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		lead := g.waitLeader()
		g.isolate(g.index(lead))
		if _, err := lead.CommitNoop(t.Context()); !errors.Is(err, ErrUnknown) && !errors.Is(err, ErrNotLeader) {
			t.Errorf("it returned %v", err)
		}
		next := g.waitLeader(lead)
		next.commit(t, &placement.OpenLease{NodeID: "n"})
		g.heal()
		g.waitConverged()
	})
}

func TestLeaderTracksContactWithFollowers(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, func(_ int, cfg *Config) { cfg.Timing = stableTiming() })
		lead, gone := g.waitLeader(), g.follower()
		if at := lead.LastAck(g.ids[gone]); time.Since(at) > time.Second {
			t.Errorf("a living follower last responded at %v", at)
		}
		g.isolate(gone)
		waitFor(t, "the leader to miss it", func() bool {
			at := lead.LastAck(g.ids[gone])
			return !at.IsZero() && time.Since(at) > 300*time.Millisecond
		})
		g.heal()
		waitFor(t, "the leader to reach it again", func() bool { return time.Since(lead.LastAck(g.ids[gone])) < 100*time.Millisecond })
		if at := g.peers[gone].LastAck(lead.cfg.ID); !at.IsZero() {
			t.Errorf("a follower has contacts: %v", at)
		}
		if at := g.peers[gone].LastContact(); at.IsZero() {
			t.Error("a follower had no contact with its leader")
		}
	})
}

// A removal can begin just before its leader starts to replicate. If the leader took its election or that start for an acknowledgement, the
// removal would count on a dead voter and lose the quorum.
func TestNewLeaderHasNoAckFromADeadVoter(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		g.waitConverged()
		old, dead := g.waitLeader(), g.follower()
		g.stopReplica(dead)
		successor := g.ids[g.follower()]
		before := time.Now()
		time.Sleep(time.Millisecond) // the transfer itself may take no fake time
		if err := old.TransferLeadership(t.Context(), successor); err != nil {
			t.Fatal(err)
		}

		lead := g.waitLeader(old)
		waitFor(t, "the live voter's acknowledgement", func() bool { return lead.AckedSince(old.cfg.ID, before) })
		if lead.AckedSince(g.ids[dead], before) {
			t.Error("the new leader has an acknowledgement from a voter that stopped before the election")
		}
	})
}
