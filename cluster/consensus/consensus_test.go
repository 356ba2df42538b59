package consensus

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if flag.Lookup("test.bench").Value.String() == "" {
		segmentSize = 3 << 19 // opening a log reads every segment in full, so small segments speed up the tests
	}
	goleak.VerifyTestMain(m)
}

type peer struct {
	*Replica
	table *placement.Table
	stop  func() error
	ended chan struct{}
	err   error // set before ended is closed
}

// openPeer creates a replica without running it.
func openPeer(t testing.TB, cfg Config) *peer {
	t.Helper()
	table := placement.New()
	r, err := New(cfg, table)
	if err != nil {
		t.Fatal(err)
	}
	return &peer{Replica: r, table: table}
}

// startPeer creates a replica and runs it until the test ends.
func startPeer(t testing.TB, cfg Config) *peer {
	t.Helper()
	return openPeer(t, cfg).run(t)
}

func (p *peer) run(t testing.TB) *peer {
	ctx, cancel := context.WithCancel(context.Background())
	p.ended = make(chan struct{})
	go func() {
		p.err = p.Run(ctx)
		close(p.ended)
	}()
	p.stop = func() error {
		cancel()
		<-p.ended
		return p.err
	}
	t.Cleanup(func() { _ = p.stop() })
	return p
}

func testConfig(dir string) Config {
	log := slog.DiscardHandler
	if testing.Verbose() {
		log = slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})
	}
	return Config{Dir: dir, ID: "n1", Timing: OneRegion(), SnapshotBytes: 64 << 20, Log: slog.New(log)}
}

func waitFor(t testing.TB, what string, done func() bool) {
	t.Helper()
	for start := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > 20*time.Second {
			t.Fatal("timed out waiting for", what)
		}
	}
}

func (p *peer) waitLeading(t testing.TB) {
	t.Helper()
	waitFor(t, "leadership", p.IsLeader)
}

// startOnlyVoter starts a new single-voter cluster and commits its Form command.
func startOnlyVoter(t testing.TB, cfg Config) *peer {
	t.Helper()
	p := openPeer(t, cfg)
	fresh, err := p.IsEmpty()
	if err != nil || !fresh {
		t.Fatalf("fresh: %v, %v", fresh, err)
	}
	if err := p.Bootstrap(cfg.ID); err != nil {
		t.Fatal(err)
	}
	p.run(t)
	p.waitLeading(t)
	p.commit(t, formCommand())
	return p
}

func formCommand() *placement.Form {
	return &placement.Form{Generation: 1, Incarnation: [16]byte{9}, MACKey: [32]byte{7}}
}

func (p *peer) commit(t testing.TB, cmds ...placement.Command) []placement.Result {
	t.Helper()
	results, err := p.Propose([][]byte{placement.AppendEntry(nil, cmds...)})
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range results {
		if r.Outcome != placement.Done {
			t.Fatalf("%T: outcome %d", cmds[i], r.Outcome)
		}
	}
	return results
}

// createRooms creates n rooms, using one log entry per room.
func (p *peer) createRooms(t testing.TB, n int) {
	t.Helper()
	node := p.commit(t, &placement.OpenLease{NodeID: "n1"})[0].Node
	backend := p.commit(t, &placement.Register{App: wire.AppID{1}, BackendName: "s", Node: node})[0].Backend
	var batch [][]byte
	for i := range n {
		batch = append(batch, placement.AppendEntry(nil, &placement.Create{App: wire.AppID{1}, Room: wire.RoomID(i + 1), Backend: backend}))
		if len(batch) == 500 || i == n-1 {
			if _, err := p.Propose(batch); err != nil {
				t.Fatal(err)
			}
			batch = nil
		}
	}
}

// snapshotKeeping takes a snapshot after which the log keeps the given number of entries, and returns its index.
func (p *peer) snapshotKeeping(t testing.TB, trailing uint64) (index uint64) {
	t.Helper()
	rf := p.raft.Load()
	conf := rf.ReloadableConfig()
	conf.TrailingLogs = trailing
	if err := errors.Join(rf.ReloadConfig(conf), rf.Snapshot().Error()); err != nil {
		t.Fatal(err)
	}
	_, index, _ = p.lastSnapshot()
	return index
}

func tableChecksum(t *placement.Table) [32]byte { return t.Snapshot().Sum() }

func TestOnlyVoterLeadsAtOnceAndKeepsItsTable(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		dir := t.TempDir()
		p := startOnlyVoter(t, testConfig(dir))
		p.createRooms(t, 2000)
		want := tableChecksum(p.table)
		if err := p.stop(); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		again := startPeer(t, testConfig(dir))
		if err := again.WaitForLeadership(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 200*time.Millisecond { // an election timeout is at least a second
			t.Errorf("the only voter led after %v", took)
		}
		if tableChecksum(again.table) != want {
			t.Error("the table differs after a restart")
		}
		if fresh, err := again.IsEmpty(); fresh || err != nil {
			t.Errorf("fresh after a restart: %v, %v", fresh, err)
		}
	})
}

func TestInMemoryReplicaNeedsNoDirectory(t *testing.T) {
	p := startOnlyVoter(t, testConfig(""))
	p.createRooms(t, 10)
	if n := p.table.Stats().Rows; n != 10 {
		t.Errorf("%d rows", n)
	}
}

// A snapshot replaces a long log. A replica that restarts from the snapshot has the same table.
func TestSnapshotReplacesTheLog(t *testing.T) {
	dir := t.TempDir()
	cfg := testConfig(dir)
	cfg.SnapshotBytes = 4 << 10
	p := startOnlyVoter(t, cfg)
	p.createRooms(t, 3000)
	snapshots := func() bool { return p.disk.stats.Snapshots.Load() > 0 }
	waitFor(t, "a snapshot", snapshots)
	p.takeSnapshot()
	if first, _ := p.log.FirstIndex(); p.LastIndex()-first > 200 {
		t.Errorf("the log keeps entries %d to %d after a snapshot, want about 4 KiB", first, p.LastIndex())
	}
	want := tableChecksum(p.table)
	if err := p.stop(); err != nil {
		t.Fatal(err)
	}
	again := startPeer(t, cfg)
	again.waitLeading(t)
	if err := again.Barrier(t.Context()); err != nil {
		t.Fatal(err)
	}
	if tableChecksum(again.table) != want {
		t.Error("the table differs after a restart from a snapshot")
	}
	_ = again.stop()

	// A snapshot with a flipped bit is rejected.
	files, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*", "state.bin"))
	if len(files) == 0 {
		t.Fatal("no snapshot on the disk")
	}
	for _, f := range files {
		overwrite(t, f, 100, func(b []byte) { b[0] ^= 4 }, 1)
	}
	if _, err := New(cfg, placement.New()); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a replica with a damaged snapshot returned %v", err)
	}
}

func TestFlippedBitInTheLogStopsTheReplica(t *testing.T) {
	dir := t.TempDir()
	p := startOnlyVoter(t, testConfig(dir))
	p.createRooms(t, 100)
	if err := p.stop(); err != nil {
		t.Fatal(err)
	}
	overwrite(t, onlySegment(t, dir), 300, func(b []byte) { b[0] ^= 1 }, 1)
	if _, err := New(testConfig(dir), placement.New()); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a replica with a damaged log returned %v", err)
	}
}

// A replica must never skip an entry of an unknown version. Instead, Run returns an error that identifies the entry.
func TestInvalidEntryStopsTheReplica(t *testing.T) {
	p := startOnlyVoter(t, testConfig(t.TempDir()))
	index := p.table.Index()
	if _, err := p.Propose([][]byte{{99}}); !errors.Is(err, placement.ErrEntry) {
		t.Fatalf("an entry of version 99: %v", err)
	}
	if _, err := p.Propose([][]byte{placement.AppendEntry(nil)}); err == nil {
		t.Error("a later entry was applied")
	}
	<-p.ended
	if err := p.err; !errors.Is(err, placement.ErrEntry) || !strings.Contains(err.Error(), "log entry") {
		t.Errorf("Run ended with %v", err)
	}
	if p.table.Index() != index {
		t.Errorf("the table went from index %d to %d", index, p.table.Index())
	}
}

func TestEntryAboveTheLimitIsRefusedBeforeRaftSeesIt(t *testing.T) {
	p := startOnlyVoter(t, testConfig(""))
	last := p.LastIndex()
	if _, err := p.Propose([][]byte{make([]byte, placement.MaxEntry+1)}); !errors.Is(err, placement.ErrEntry) {
		t.Errorf("oversized entry: %v", err)
	}
	if p.LastIndex() != last {
		t.Error("the entry reached the log")
	}
}

// A failed sync stops the replica. Acknowledged entries survive the restart.
func TestFailedSyncEndsTheReplica(t *testing.T) {
	dir := t.TempDir()
	var d faultyDisk
	cfg := testConfig(dir)
	cfg.Open = d.open
	p := startOnlyVoter(t, cfg)
	p.createRooms(t, 10)
	want := tableChecksum(p.table)
	d.set(func(d *faultyDisk) { d.syncErr = syscall.EIO })
	if _, err := p.Propose([][]byte{placement.AppendEntry(nil, &placement.OpenLease{NodeID: "n2"})}); !errors.Is(err, ErrUnknown) {
		t.Errorf("a proposal whose sync failed returned %v", err)
	}
	<-p.ended
	if err := p.err; !errors.Is(err, syscall.EIO) {
		t.Errorf("Run ended with %v", err)
	}
	again := startPeer(t, testConfig(dir))
	again.waitLeading(t)
	if err := again.Barrier(t.Context()); err != nil {
		t.Fatal(err)
	}
	if again.table.Stats().Rows != 10 || tableChecksum(again.table) != want && again.table.Stats().Leases != 2 {
		t.Errorf("the table lost something: %+v", again.table.Stats())
	}
}
