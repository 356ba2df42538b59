package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/placement"
)

// Timing holds raft's timeouts. Raft requires LeaderLease <= Heartbeat <= Election.
type Timing struct {
	// Heartbeat is the silence after which a voter gives up on its leader. A non-voter may wait up to three times as long before it
	// gives up.
	Heartbeat time.Duration
	// Election is the shortest time after which a candidate tries again. The first request for a vote takes four round trips if it
	// needs a new connection.
	Election time.Duration
	// LeaderLease is the time without a majority after which a leader steps down.
	LeaderLease time.Duration
	// Request is the timeout of a request. It must be long enough for a large batch and a slow disk.
	Request time.Duration
	// Transfer is the time that a successor has, in a leadership transfer, to catch up and receive the request to start an election. If
	// it is shorter than Election, then Election applies.
	Transfer time.Duration
	// Ping, unless it is 0, is the interval at which the voters test their idle connections to each other.
	Ping time.Duration
}

// OneRegion returns the timing for voters a few milliseconds apart.
func OneRegion() Timing {
	return Timing{Heartbeat: time.Second, Election: time.Second, LeaderLease: 500 * time.Millisecond, Request: 4 * time.Second}
}

// MultiRegion returns the timing for voters up to about 300 ms apart. Heartbeat equals LeaderLease, because a leader that has not
// reached its followers for that time steps down anyway.
func MultiRegion() Timing {
	const silence = 1500 * time.Millisecond
	return Timing{
		Heartbeat: silence, Election: silence, LeaderLease: silence, Request: 10 * time.Second, Transfer: 2500 * time.Millisecond, Ping: 5 * time.Second,
	}
}

// Config holds a Replica's directory, ID, connections to other replicas, timeouts, snapshot threshold, log and clock.
type Config struct {
	// Dir is an existing private directory for the log, the vote and snapshots. If Dir is empty, the replica keeps its data
	// in memory.
	Dir string
	// ID is the raft server ID. A replica that has lost its data needs a new ID, or it could vote twice in one term.
	ID string
	// Listener accepts connections from other replicas. It is optional, and Run closes it.
	Listener net.Listener
	// Dial connects to the current address of a replica. It is optional, and must return when ctx ends.
	Dial   func(ctx context.Context, id string) (net.Conn, error)
	Timing Timing
	// SnapshotBytes is how much the log may grow, in bytes, before the replica takes a new snapshot.
	SnapshotBytes int64
	Log           *slog.Logger
	// Now is the clock for contact times and backups. It defaults to time.Now.
	Now func() time.Time
	// Open opens or creates a file and extends it to at least size bytes. Only tests set Open, to inject disk faults.
	Open func(path string, size int64) (File, error)
}

var (
	// ErrNotLeader means that the request had no effect, because this replica is not the leader.
	ErrNotLeader = errors.New("replica is not the leader")
	// ErrUnknown means that the replica stopped or lost leadership, so a proposal may or may not be committed.
	ErrUnknown = errors.New("proposal outcome unknown")
	// ErrStuck means that raft's shutdown did not finish in time, usually because the disk hangs. Raft may still write to its
	// files, so the process must not open them again.
	ErrStuck = errors.New("raft replica is unresponsive")
	// ErrStaleLog means that the local log lists this replica as the only voter, but another replica is the leader or has
	// newer entries. Such a log may contain entries that the cluster never committed.
	ErrStaleLog = errors.New("raft log is stale")
)

// Replica is one raft server with its copy of the table, its stored log, vote and snapshots, and its transport to the other replicas.
type Replica struct {
	cfg    Config
	fsm    *fsm
	log    *logStore // nil for an in-memory replica
	stable raft.StableStore
	snaps  raft.SnapshotStore
	logs   raft.LogStore

	raft           atomic.Pointer[raft.Raft] // nil before Run
	trans          *transport
	handedOver     atomic.Uint64 // the last term for which a leader has asked this replica to start an election, or 0
	stopped        chan struct{} // closed when the replica has shut down
	leadership     chans.Signal
	running        atomic.Bool // raft has started its goroutines
	disk           diskMonitor
	progress       stallTimer
	contacts       contactTracker
	appends        contactTracker // like contacts, but without heartbeats, which a follower answers even while its disk hangs
	preVotes       contactTracker // when each voter last asked for a pre-vote
	answers        answerTracker
	leaders        LeaderContacts
	candidacy      candidacy
	reloading      sync.Mutex // serializes the changes of raft's configuration
	counts         metrics.RaftEvents
	activeRestores atomic.Int32

	mu       sync.Mutex
	closing  bool
	requests sync.WaitGroup // pending requests to raft
	shutOnce sync.Once
}

// New returns a replica that applies its entries to table. It opens or creates the replica's files and verifies their checksums. Raft does
// not start until Run, so the caller can first inspect, bootstrap or close the replica.
func New(cfg Config, table *placement.Table) (*Replica, error) {
	if cfg.ID == "" {
		return nil, errors.New("open replica: Config.ID is required")
	}
	if cfg.Open == nil {
		cfg.Open = openPreallocated
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}

	r := &Replica{cfg: cfg, fsm: newFSM(table, cfg.SnapshotBytes), stopped: make(chan struct{})}
	r.candidacy = candidacy{isStanding: r.isStanding, timeout: r.electionTimeout}
	if err := r.openStores(); err != nil {
		return nil, err
	}
	return r, nil
}

// commitTimeout is the time without a request after which raft repeats the commit index to a follower. Raft lengthens each wait at random,
// to at most twice this time.
const commitTimeout = 50 * time.Millisecond

func (r *Replica) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(r.cfg.ID)
	c.HeartbeatTimeout = r.cfg.Timing.Heartbeat
	c.ElectionTimeout = r.cfg.Timing.Election
	c.LeaderLeaseTimeout = r.cfg.Timing.LeaderLease
	c.CommitTimeout = min(commitTimeout, r.cfg.Timing.Heartbeat)
	c.MaxAppendEntries = raftBatchLimit
	c.BatchApplyCh = true
	c.SnapshotInterval = time.Minute
	c.SnapshotThreshold = 16_384
	c.TrailingLogs = maxTrailing
	c.ShutdownOnRemove = false // the caller stops a removed replica
	c.NoLegacyTelemetry = true
	c.Logger = newRaftLogger(r.cfg.Log)
	return c
}

// reload applies each change to raft's reloadable settings, such as its timeouts, and has raft reload them after each one.
func (r *Replica) reload(changes ...func(*raft.ReloadableConfig)) error {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	rf := r.raft.Load()
	for _, change := range changes {
		conf := rf.ReloadableConfig()
		change(&conf)
		if err := rf.ReloadConfig(conf); err != nil {
			return err
		}
	}
	return nil
}

// After a snapshot, the log retains up to SnapshotBytes of its newest entries, so that a follower can catch up from a short
// outage. These constants bound the number of retained entries.
const (
	maxTrailing = 4096
	minTrailing = 64
)

func (r *Replica) openStores() (err error) {
	if r.cfg.Dir == "" {
		mem := raft.NewInmemStore()
		r.logs, r.stable = mem, mem
		r.snaps = raft.NewInmemSnapshotStore()
		return nil
	}

	if err := finishWipe(r.cfg.Dir); err != nil {
		return err
	}
	r.log, err = openLog(r.cfg.Dir, r.cfg.Open, &r.disk)
	if err != nil {
		return err
	}
	stable, err := openStable(r.cfg.Dir, r.cfg.Open, &r.disk, r.abort)
	if err == nil {
		r.stable = stable
		err = r.openSnapshots()
	}
	if err == nil {
		err = r.discardSupersededLog()
	}
	if err != nil {
		r.closeStores()
		return err
	}

	r.logs, err = raft.NewLogCache(raftBatchLimit, r.log) // cache one batch, which is all that an up-to-date follower needs
	return err
}

// openSnapshots removes incomplete snapshots, opens the snapshot store, and returns ErrCorrupt if the newest snapshot or a snapshot's
// metadata is unreadable. Raft would skip an unreadable snapshot and build a wrong table from the truncated log.
func (r *Replica) openSnapshots() error {
	found, err := filepath.Glob(filepath.Join(r.cfg.Dir, snapshotDir, "*-*-*"))
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	complete := 0
	for _, path := range found {
		if !strings.HasSuffix(path, ".tmp") {
			complete++
		} else if err := os.RemoveAll(path); err != nil { // a crash left this snapshot incomplete
			return fmt.Errorf("remove incomplete snapshot: %w", err)
		}
	}

	r.snaps, err = raft.NewFileSnapshotStoreWithLogger(r.cfg.Dir, 2, newRaftLogger(r.cfg.Log))
	if err != nil {
		return fmt.Errorf("open snapshots: %w", err)
	}
	list, err := r.snaps.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}

	if len(list) < min(complete, 2) { // List skips snapshots with unreadable metadata
		return fmt.Errorf("read snapshot metadata in %s: %w", filepath.Join(r.cfg.Dir, snapshotDir), ErrCorrupt)
	}
	for _, meta := range list[:min(1, len(list))] {
		_, body, err := r.snaps.Open(meta.ID)
		if err != nil {
			return fmt.Errorf("read snapshot %s: %w: %w", meta.ID, ErrCorrupt, err)
		}
		body.Close()
	}
	return nil
}

// discardSupersededLog deletes the log if it conflicts with the newest snapshot. A deposed leader has such a log if it was stopped
// while it installed the snapshot of its successor.
func (r *Replica) discardSupersededLog() error {
	term, index, err := r.lastSnapshot()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	var l raft.Log
	switch err := r.log.GetLog(index, &l); {
	case errors.Is(err, raft.ErrLogNotFound):
		return nil
	case err != nil || l.Term == term:
		return err
	}
	return r.log.DeleteRange(0, math.MaxUint64)
}

func (r *Replica) closeStores() {
	if r.log != nil {
		r.log.close()
	}
	if s, ok := r.stable.(*stableStore); ok {
		s.close()
	}
}

// IsEmpty reports whether the replica has no log, vote or snapshot.
func (r *Replica) IsEmpty() (bool, error) {
	has, err := raft.HasExistingState(r.logs, r.stable, r.snaps)
	return !has, err
}

// Bootstrap creates a cluster with the given voters. Call it before Run, on exactly one empty replica.
func (r *Replica) Bootstrap(voters ...string) error {
	if err := raft.BootstrapCluster(r.raftConfig(), r.logs, r.stable, r.snaps, nil, voterConfiguration(voters)); err != nil {
		return fmt.Errorf("bootstrap cluster: %w", err)
	}
	return nil
}

// Close releases the files and the listener of a replica that was never run.
func (r *Replica) Close() error {
	r.mu.Lock()
	r.closing = true
	r.mu.Unlock()
	r.shutOnce.Do(func() {
		close(r.stopped)
		r.closeStores()
		if r.cfg.Listener != nil {
			r.cfg.Listener.Close()
		}
	})
	return nil
}

// LeadershipChanged returns a channel that is closed at the next leadership change. To avoid missing a change, get the
// channel before calling IsLeader or Leader.
func (r *Replica) LeadershipChanged() <-chan struct{} { return r.leadership.Next() }

// Collect emits the replica's metrics: its leadership, term and indexes, its events and its disk's syncs. It emits nothing before Run.
func (r *Replica) Collect(emit metrics.Emit) {
	rf := r.raft.Load()
	if rf == nil {
		return
	}
	metrics.Collect(emit, &metrics.Raft{
		Leading: r.IsLeader(), Term: rf.CurrentTerm(), LastIndex: rf.LastIndex(), CommitIndex: rf.CommitIndex(), AppliedIndex: rf.AppliedIndex(),
		LongestApply: time.Duration(r.fsm.longestApply.Load()), ProposalWaiting: r.progress.stallDuration(),
	})
	metrics.Collect(emit, &r.counts)
	if r.log != nil {
		r.disk.stats.SyncWaiting.Store(r.disk.stallDuration())
		metrics.Collect(emit, &r.disk.stats)
	}
}
