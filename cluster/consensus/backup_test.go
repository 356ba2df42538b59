package consensus

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

func nextGeneration(last placement.ClusterInfo) placement.Recover {
	return placement.Recover{Generation: last.Generation + 1, Incarnation: [16]byte{byte(last.Generation) + 100}, At: 1}
}

func generationAfterRestore(saved, present placement.ClusterInfo) placement.Recover {
	if saved.Generation < present.Generation {
		saved.Generation = present.Generation
	}
	return nextGeneration(saved)
}

// Proves rule 24.5.
func TestBackupIsRestoredOnAllReplicas(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		lead := g.waitLeader()
		lead.createRooms(t, 300)
		var file bytes.Buffer
		saved, err := lead.Save(&file)
		if err != nil {
			t.Fatal(err)
		}
		info, err := Inspect(bytes.NewReader(file.Bytes()))
		if err != nil {
			t.Fatal(err)
		}
		if info.Stats.Rows != 300 || info.Cluster.Generation != 1 || info.Index != saved.Index || info.SavedBy != lead.cfg.ID || !info.SavedAt.Equal(saved.SavedAt) {
			t.Errorf("the backup has %+v", info)
		}
		lead.commit(t, &placement.OpenLease{NodeID: "later"})
		index := lead.table.Index()
		if _, err := g.peers[g.follower()].Restore(t.Context(), bytes.NewReader(file.Bytes()), generationAfterRestore); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a follower restores: %v", err)
		}
		if _, err := lead.Restore(t.Context(), bytes.NewReader(file.Bytes()), generationAfterRestore); err != nil {
			t.Fatal(err)
		}
		if got := lead.table.Generation(); got != 2 {
			t.Errorf("generation %d after a restore", got)
		}
		st := lead.table.Stats()
		if st.Rows != 300 || st.Leases != 0 {
			t.Errorf("%d rows, %d leases after a restore", st.Rows, st.Leases)
		}
		if n := lead.commit(t, &placement.OpenLease{NodeID: "n"})[0].Node; uint64(n) <= index {
			t.Errorf("index %d after a restore, %d before", n, index)
		}
		g.waitConverged()
		for i := range g.peers {
			g.stopReplica(i)
		}
		for i := range g.peers {
			g.startReplica(i)
		}
		g.waitConverged()
		if got := g.waitLeader().table.Generation(); got != 2 {
			t.Errorf("generation %d after all were restarted", got)
		}
	})
}

func TestDamagedBackupIsRefused(t *testing.T) {
	p := startOnlyVoter(t, testConfig(""))
	p.createRooms(t, 20)
	var file bytes.Buffer
	if _, err := p.Save(&file); err != nil {
		t.Fatal(err)
	}
	whole := file.Bytes()
	before := tableChecksum(p.table)
	for i := range whole {
		b := bytes.Clone(whole)
		b[i] ^= 1
		if _, err := Inspect(bytes.NewReader(b)); !errors.Is(err, ErrInvalidBackup) {
			t.Fatalf("byte %d of %d flipped: %v", i, len(whole), err)
		}
	}
	for _, n := range []int{0, 5, 8, 12, 40, len(whole) / 2, len(whole) - 1} {
		if _, err := Inspect(bytes.NewReader(whole[:n])); !errors.Is(err, ErrInvalidBackup) {
			t.Errorf("the first %d of %d bytes: %v", n, len(whole), err)
		}
	}
	for what, b := range map[string][]byte{"more": append(bytes.Clone(whole), 0), "text": []byte(strings.Repeat("backup\n", 100)), "length": []byte(backupMagic + "\xff\xff\xff\xff")} {
		if _, err := p.Restore(t.Context(), bytes.NewReader(b), generationAfterRestore); !errors.Is(err, ErrInvalidBackup) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := p.Restore(t.Context(), bytes.NewReader(whole), func(_, present placement.ClusterInfo) placement.Recover {
		return placement.Recover{Generation: present.Generation, Incarnation: [16]byte{1}}
	}); err == nil {
		t.Error("a generation that is not higher was accepted")
	}
	if tableChecksum(p.table) != before {
		t.Error("the table changed")
	}
}

const goldenBackup = "testdata/backup.golden"

// Existing backup files must stay readable.
func TestGoldenBackup(t *testing.T) {
	table := placement.New()
	for i, c := range []placement.Command{formCommand(), &placement.OpenLease{NodeID: "n"}, &placement.Register{App: wire.AppID{1}, BackendName: "s", Node: 2}, &placement.Create{App: wire.AppID{1}, Room: 5, Backend: 3}} {
		if _, err := table.Apply(uint64(i+1), placement.AppendEntry(nil, c), nil); err != nil {
			t.Fatal(err)
		}
	}
	snap := table.Snapshot()
	var body, file bytes.Buffer
	if _, err := snap.WriteTo(&body); err != nil {
		t.Fatal(err)
	}
	info := BackupInfo{SavedAt: time.Unix(1_700_000_000, 0).UTC(), SavedBy: "n1.4", Index: 4, Term: 2, Bytes: int64(body.Len())}
	if err := writeBackup(&file, info, snap); err != nil {
		t.Fatal(err)
	}
	got := hex.EncodeToString(file.Bytes()) + "\n"
	want, err := os.ReadFile(goldenBackup)
	if os.Getenv("TRUNKLINE_GOLDEN") != "" {
		err = os.WriteFile(goldenBackup, []byte(got), 0o600)
		want = []byte(got)
	}
	if err != nil || got != string(want) {
		t.Fatalf("the bytes of a backup changed: %s, %v", got, err)
	}
	raw, _ := hex.DecodeString(strings.TrimSpace(string(want)))
	read, err := Inspect(bytes.NewReader(raw))
	if err != nil || read.Stats.Rows != 1 || read.Term != 2 || !read.SavedAt.Equal(info.SavedAt) {
		t.Errorf("%+v, %v", read, err)
	}
}

func FuzzInspect(f *testing.F) {
	raw, err := os.ReadFile(goldenBackup)
	if err != nil {
		f.Fatal(err)
	}
	b, _ := hex.DecodeString(strings.TrimSpace(string(raw)))
	f.Add(b)
	f.Add([]byte(backupMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := Inspect(bytes.NewReader(b)); err != nil && !errors.Is(err, ErrInvalidBackup) {
			t.Error(err)
		}
	})
}

// After the loss of two voters, the third starts a new generation that other replicas can join.
//
// Proves rule 24.5.
func TestRecoverAfterTwoOfThreeAreLost(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		lead := g.waitLeader()
		lead.createRooms(t, 500)
		lead.takeSnapshot()
		lead.commit(t, &placement.OpenLease{NodeID: "behind the snapshot"})
		g.waitConverged()
		index := lead.table.Index()
		for i := range g.peers {
			g.stopReplica(i)
		}
		p := openPeer(t, g.config(0))
		term, last, err := p.LastPosition()
		if err != nil || last < index || term == 0 {
			t.Errorf("the log ends at %d of term %d, %v", last, term, err)
		}
		if err := p.Close(); err != nil {
			t.Fatal(err)
		}
		cfg := g.config(0)
		if _, err := Recover(cfg, []string{cfg.ID}, func(last placement.ClusterInfo) placement.Recover {
			return placement.Recover{Generation: last.Generation}
		}); err == nil {
			t.Error("a generation that is not higher was accepted")
		}
		time.Sleep(time.Millisecond)                              // snapshot names contain the time and must differ
		at, err := Recover(cfg, []string{cfg.ID}, nextGeneration) // retries the failed recovery
		if err != nil || at <= last {
			t.Fatalf("the generation begins at %d after %d, %v", at, last, err)
		}
		began := time.Now()
		p = g.startReplica(0)
		if err := p.WaitForLeadership(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the replica led after %v", took)
		}
		st := p.table.Stats()
		if p.table.Generation() != 2 || st.Rows != 500 || st.Leases != 0 {
			t.Errorf("generation %d, %d rows, %d leases", p.table.Generation(), st.Rows, st.Leases)
		}
		// A lost voter that returns with its old data cannot win an election.
		g.startReplica(1)
		time.Sleep(4 * fastTiming().Election) // gives the lost voter time to start an election
		if !p.IsLeader() || g.peers[1].IsLeader() {
			t.Error("a lost voter disturbed the new generation")
		}
		g.stopReplica(1)
		if err := Wipe(g.dirs[1]); err != nil {
			t.Fatal(err)
		}
		g.ids[1] = "n1.99"
		if err := p.AddNonvoter(t.Context(), g.ids[1]); err != nil {
			t.Fatal(err)
		}
		g.startReplica(1)
		g.waitConverged()
	})
}

func TestRecoverRequiresExistingData(t *testing.T) {
	cfg := testConfig(t.TempDir())
	if _, err := Recover(cfg, []string{cfg.ID}, nextGeneration); err == nil {
		t.Error("an empty directory was recovered")
	}
}
