package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/internal/system/osfile"
	"github.com/trunkline-edge/trunkline/placement"
)

// SnapshotInfo describes a saved snapshot.
type SnapshotInfo = consensus.BackupInfo

// SnapshotSave writes a snapshot of the local table to w and describes it, or returns ErrNotMember if the node has not joined. On a
// follower, the newest entries may be missing.
func (n *Node) SnapshotSave(w io.Writer) (SnapshotInfo, error) {
	if n.LeaseID() == 0 {
		return SnapshotInfo{}, ErrNotMember
	}
	return n.replica.Load().Save(w)
}

// InspectSnapshot verifies the checksums of a saved snapshot and describes it.
func InspectSnapshot(r io.Reader) (SnapshotInfo, error) { return consensus.Inspect(r) }

// RecoverConfig configures Recover.
type RecoverConfig struct {
	// DataDir is the data directory of a stopped node.
	DataDir string
	// Apply performs the recovery. Without it, Recover only reports the node's state. Even such a dry run puts the Raft files that
	// consensus.SetAside has saved back into use, if the node has no table.
	Apply bool
}

// RecoverReport describes a stopped node's data directory: its IDs, its last log entry, and its generation before and after a recovery.
type RecoverReport struct {
	Node    string `json:"nodeId"`
	Server  string `json:"serverId"`
	Cluster string `json:"cluster"`
	// Term and Index identify the last log entry. The best node to recover has the highest term, and then the highest index.
	Term  uint64 `json:"term"`
	Index uint64 `json:"lastIndex"`
	// Generation is the cluster's generation before the recovery. NewGeneration is zero after a dry run.
	Generation    uint32 `json:"generation"`
	NewGeneration uint32 `json:"newGeneration,omitempty"`
	// Secrets lists the apps' secrets after the recovery. The node may have missed the removal of some.
	Secrets []AppSecrets `json:"appSecrets,omitempty"`
}

// Recover reports the last log entry and the generation of a stopped node. With cfg.Apply, it also turns the node into the only voter of a
// new generation, which repairs the permanent loss of a quorum. Entries that this node lacks are lost. Other nodes detect the new
// generation and fetch its table.
func Recover(cfg RecoverConfig) (RecoverReport, error) {
	if !isDataDir(cfg.DataDir) {
		return RecoverReport{}, fmt.Errorf("recover cluster: %s is not the data directory of a node; check --data-dir", cfg.DataDir)
	}
	o, err := openOffline(cfg.DataDir)
	if err != nil {
		return RecoverReport{}, fmt.Errorf("recover cluster: %w", err)
	}
	defer o.dir.close()

	if o.old != nil {
		// The directory has format 1. A dry run reports on it as it is, and only a real recovery migrates it first.
		report, err := o.old.report()
		if err == nil && cfg.Apply {
			err = o.old.run()
		}
		if err != nil || !cfg.Apply {
			return report, wrapf(err, "recover cluster")
		}
	}

	if err := o.restoreAside(); err != nil {
		return RecoverReport{}, fmt.Errorf("recover cluster: %w", err)
	}
	report, err := o.report()
	if err == nil && cfg.Apply {
		err = o.recoverLog()
		report.NewGeneration = o.state.Cluster.Generation
	}
	return report, wrapf(err, "recover cluster")
}

// RestoreConfig configures RestoreSnapshot.
type RestoreConfig struct {
	// DataDir is the data directory of a stopped node. RestoreSnapshot creates it if necessary, and then needs a key file.
	DataDir string
	// NodeID is the node's ID if the data directory is new. An existing directory keeps its own ID.
	NodeID string
	// KeyFile is the key file with which the node will run. The default is the one in DataDir.
	KeyFile string
	// OldKeyFile is the key file from the time of the snapshot. A new data directory without another key file adopts it.
	OldKeyFile string
	// PreviousDataDirs are the data directories of other stopped nodes. The newest table in them or in DataDir supplies the revocations.
	PreviousDataDirs []string
}

// RestoreSnapshot replaces a stopped node's table with a saved snapshot and, like Recover, makes the node the only voter of a new
// generation. It works even if the old table is damaged or missing. If the snapshot is invalid, the old table is kept. The apps' secrets,
// logins and routes, the bans and the revoked nodes stay as they are in the old table, if that is readable and newer.
func RestoreSnapshot(cfg RestoreConfig, src io.Reader) (RestoreReport, error) {
	report, err := restoreSnapshot(cfg, src)
	if err != nil {
		return RestoreReport{}, fmt.Errorf("restore snapshot: %w", err)
	}
	return report, nil
}

// RestoreReport describes the result of RestoreSnapshot: the node, its new generation, what became of the encrypted records and the
// revocations, and which nodes are revoked.
type RestoreReport struct {
	Node       string `json:"nodeId"`
	Generation uint32 `json:"newGeneration"`
	RecordsReport
	RevocationsReport
	Revoked []string `json:"revoked,omitempty"`
}

// CheckRestore reports what RestoreSnapshot would do with a snapshot's records and secrets. It changes no table.
func CheckRestore(cfg RestoreConfig, info SnapshotInfo) (RestoreReport, error) {
	plan, err := newRestorePlan(cfg)
	if err == nil {
		err = plan.prepare(info)
	}
	return plan.report, err
}

// restorePlan has what a restore takes from other sources than the snapshot.
type restorePlan struct {
	keys   restoreKeys
	tables []stoppedTable

	// prepare sets these.
	current *placement.Table    // empty if no table is newer than the snapshot's
	edits   []placement.Command // to the snapshot's table
	report  RestoreReport
}

func newRestorePlan(cfg RestoreConfig) (p restorePlan, err error) {
	if p.keys, err = loadRestoreKeys(cfg); err == nil {
		p.tables, err = readStoppedTables(cfg)
	}
	return p, err
}

func (p *restorePlan) prepare(info SnapshotInfo) error {
	p.current = placement.New()
	var revocations []placement.Command
	if newest, ok := newestSuccessor(info.Table, p.tables); ok {
		if err := p.keys.preferKeyFileIn(newest.dir); err != nil {
			return err
		}
		p.current = newest.Table
		p.report.KeptFrom = newest.dir
		revocations = keepRevocations(info.Table, p.current)
	}

	p.report.Secrets = listSecrets(info.Table, p.current)
	p.edits, p.report.RecordsReport = p.keys.reencrypt(info.Records)
	p.edits = append(p.edits, revocations...) // last, because re-encrypting a revoked share link would store it again
	return nil
}

func restoreSnapshot(cfg RestoreConfig, src io.Reader) (report RestoreReport, err error) {
	plan, err := newRestorePlan(cfg)
	if err != nil {
		return report, err
	}

	o, err := openOffline(cfg.DataDir)
	if err != nil {
		return report, err
	}
	defer o.dir.close()
	if name, keys := o.state.Cluster.Name, plan.keys; o.state.Node != "" && keys.current != nil && keys.current.Name() != name {
		return report, fmt.Errorf("data directory %s belongs to cluster %q, but the key file is for %q; check --key-file", o.dir.root, name, keys.current.Name())
	}

	// Create restoringFile, which receives a copy of the snapshot and marks the restore as unfinished. It is removed on return, unless
	// the restore fails after it, or an earlier unfinished one, has begun to change the directory.
	halfDone := o.dir.checkNotRestoring() != nil
	f, err := os.OpenFile(o.dir.path(restoringFile), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return report, err
	}
	defer func() {
		f.Close()
		if err == nil || !halfDone {
			_ = os.Remove(f.Name())
		}
	}()

	info, err := InspectSnapshot(io.TeeReader(src, f))
	if err != nil {
		return report, err
	}
	if _, err = f.Seek(0, io.SeekStart); err != nil {
		return report, err
	}
	if err = plan.prepare(info); err != nil {
		return report, err
	}
	if self, _ := plan.current.NodeInfo(cmp.Or(o.state.Node, cfg.NodeID)); self.Revoked {
		return report, fmt.Errorf("node %s is revoked; restore on another node, or into a new directory with another --node-id", self.Node)
	}

	halfDone = true
	if o.state.Node == "" {
		err = o.createNode(cfg.NodeID, plan.keys)
	} else {
		err = o.takeOverTable()
	}
	if err != nil {
		return report, err
	}

	o.state.Cluster.Profile = info.Cluster.ChosenProfile()
	report = plan.report
	report.Revoked, err = o.loadSnapshot(f, plan.edits)
	report.Node = o.state.Node
	report.Generation = o.state.Cluster.Generation
	return report, err
}

// createNode sets up a new data directory as node id, the only voter of an empty table. If keys.needsCopy is set, it also writes the key
// file into the directory.
func (o *offlineNode) createNode(id string, keys restoreKeys) error {
	err := checkNodeID(id)
	if err == nil && keys.needsCopy {
		err = osfile.WritePrivate(o.dir.path(nodeDir, clusterKeyFile), keys.current.File())
	}
	if err != nil {
		return err
	}
	o.state.Node = id
	o.state.Cluster.Name = keys.current.Name()
	return o.resetTable()
}

// takeOverTable makes the stopped node the only voter of its table, or of an empty table if its own is missing or unreadable. It first
// migrates a data directory of format 1, and moves back any Raft files that were set aside.
func (o *offlineNode) takeOverTable() error {
	if o.old != nil {
		if err := o.old.run(); err != nil {
			return err
		}
	}
	err := o.restoreAside()
	if err == nil {
		err = o.recoverLog()
	}
	if isTableLost(err) {
		return o.resetTable()
	}
	return err
}

// ReturnToOwner gives the files that Recover or RestoreSnapshot has written as root to the data directory's owner. Call it after a failure
// or a dry run too.
func ReturnToOwner(root string) error {
	return osfile.ReturnToOwner(root, func(name string) bool {
		return name == raftDir || name == nodeDir || name == restoringFile || strings.HasPrefix(name, originalDir)
	})
}

// offlineNode gives Recover and RestoreSnapshot access to the data directory of a stopped node.
type offlineNode struct {
	dir   dataDir
	state *nodeState
	old   *migration // set if the directory has format 1
	log   *slog.Logger
}

func openOffline(root string) (*offlineNode, error) {
	o := &offlineNode{dir: dataDir{root: root}, log: slog.New(slog.DiscardHandler)}
	err := o.dir.open()
	if err == nil {
		o.old, err = o.dir.readFormat1(o.log)
	}
	if o.old != nil {
		o.state = o.old.state()
	} else if err == nil {
		o.state, err = o.dir.readState()
	}
	if err != nil {
		o.dir.close()
	}
	return o, err
}

var errNoTable = errors.New("the node has not fetched the table yet; recover another node, or restore a snapshot")

func (o *offlineNode) lacksTable() bool {
	if o.state.Server == "" {
		return true
	}
	_, index, err := o.position()
	return err == nil && index == 0
}

// restoreAside does nothing if the node has a table. Otherwise it moves back the Raft files that consensus.SetAside has saved, and gives
// the node its first server ID again. It returns errNoTable if the node still has no table afterwards.
func (o *offlineNode) restoreAside() error {
	if !o.lacksTable() {
		return nil
	}

	if s := o.state; s.Server != "" && !s.Joined && !s.Forming { // the old table must not run under the new server ID
		s.dropReplica()
		if err := o.dir.writeState(o.state); err != nil {
			return err
		}
	}

	if err := consensus.RestoreAside(o.dir.path(raftDir)); err != nil {
		return err
	}
	o.state.Server = serverID(o.state.Node, 1)
	if o.lacksTable() {
		return fmt.Errorf("load table from %s: %w", o.dir.root, errNoTable)
	}
	return nil
}

func (o *offlineNode) config() consensus.Config {
	return consensus.Config{
		Dir: o.dir.path(raftDir), ID: o.state.Server, Timing: consensus.OneRegion(),
		SnapshotBytes: Default().SnapshotBytes, Log: o.log,
	}
}

func (o *offlineNode) report() (out RecoverReport, err error) {
	out = RecoverReport{Node: o.state.Node, Server: o.state.Server, Cluster: o.state.Cluster.Name, Generation: o.state.Cluster.Generation}
	if out.Term, out.Index, err = o.position(); err != nil {
		return out, err
	}
	table, err := consensus.ReadTable(o.config())
	if err == nil {
		out.Secrets = listSecrets(table, placement.New())
	}
	return out, err
}

func (o *offlineNode) position() (term, index uint64, err error) {
	r, err := consensus.New(o.config(), placement.New())
	if err != nil {
		return 0, 0, err
	}
	term, index, err = r.LastPosition()
	return term, index, errors.Join(err, r.Close())
}

// nextGeneration gives the stopped node's state a new cluster generation, above both last and its own, and a new random incarnation. It
// marks the node as recovered, and no longer as a copy or as having left. It returns the command that starts this generation in the table.
func (o *offlineNode) nextGeneration(last uint32) placement.Recover {
	c := o.state.Cluster
	c.Generation = max(last+1, c.Generation+1, generationAt(time.Now()))
	c.Incarnation = randomID()
	o.state.startGeneration(c)
	o.state.Recovered = true
	o.state.Copy = false
	o.state.Left = false
	return placement.Recover{Generation: c.Generation, Incarnation: c.Incarnation, At: time.Now().Unix()}
}

func (o *offlineNode) recoverLog() error {
	_, err := consensus.Recover(o.config(), []string{o.state.Server}, func(last placement.ClusterInfo) placement.Recover { return o.nextGeneration(last.Generation) })
	if err == nil {
		err = o.dir.writeState(o.state)
	}
	return err
}

// resetTable moves any Raft files aside and creates an empty table with this node as the only voter. It clears the server ID in the state
// file, so that the node cannot run with the empty table if loadSnapshot fails.
func (o *offlineNode) resetTable() error {
	o.state.dropReplica()
	o.state.Cluster.ID = cmp.Or(o.state.Cluster.ID, randomID()) // a node without a cluster would form one
	o.state.OnlyVoterTerm = 0                                   // the new log begins with term 1
	err := o.dir.writeState(o.state)
	if err == nil {
		err = consensus.SetAside(o.dir.path(raftDir))
	}
	if err != nil {
		return err
	}

	o.state.Server = serverID(o.state.Node, 1)
	r, err := consensus.New(o.config(), placement.New())
	if err != nil {
		return err
	}
	return errors.Join(r.Bootstrap(o.state.Server), r.Close())
}

// loadSnapshot runs the replica as a single-node cluster, loads the snapshot into it as a new generation with the edits applied, and saves
// the state file. It returns the revoked nodes.
func (o *offlineNode) loadSnapshot(src io.Reader, edits []placement.Command) (revoked []string, err error) {
	table := placement.New()
	r, err := consensus.New(o.config(), table)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()

	limit, done := context.WithTimeout(ctx, time.Minute)
	defer done()
	if err = r.WaitForLeadership(limit); err == nil {
		_, err = r.Restore(limit, src, func(saved, present placement.ClusterInfo) placement.Recover {
			return o.nextGeneration(max(saved.Generation, present.Generation))
		}, edits...)
	}
	if err == nil {
		err = o.dir.writeState(o.state)
	}

	cancel()
	return revokedNodes(table), errors.Join(err, <-ended)
}

func revokedNodes(table *placement.Table) (nodes []string) {
	for _, info := range table.NodeInfos() {
		if info.Revoked {
			nodes = append(nodes, info.Node)
		}
	}
	return nodes
}
