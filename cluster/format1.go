package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

// This file migrates a data directory of format 1, which the early release with the commit ID 06d001e9 wrote, to the current format.
//
// The migration first copies raftDir and nodeDir to originalDir. It then writes migratingText to the format file, and only
// afterwards changes other files. After a crash, the format file therefore tells which of the two copies is the original.
const (
	originalDir   = "format-1"
	format1Text   = "trunkline replica of the table, version 1\n"
	migratingText = "trunkline replica, partly migrated; version 1 is in ../" + originalDir + "\n"
)

// format1Member is the JSON of a state file of format 1: the node's and the cluster's identity, flags for its membership, and its peers.
type format1Member struct {
	Node, Cluster, Server             string
	Incarnation, Lineage              id128
	Generation                        uint32
	Profile                           uint8
	Forming, Settled, Left, Recovered bool
	Peers                             []string
}

// migration is a data directory of format 1 that has been read into memory: its state file, its replica or the error of a damaged one, and
// whether the original files have been copied already.
type migration struct {
	dir      *dataDir
	log      *slog.Logger
	copied   bool // an interrupted migration has completed originalDir
	member   format1Member
	replica  *consensus.Format1 // empty if tableErr is set
	tableErr error              // wraps consensus.ErrCorrupt
}

// readFormat1 reads the state file and the replica of an open directory of format 1, or of its saved original after an interrupted
// migration. A damaged table is reported in the result's tableErr. It returns nil if the directory has the current format.
func (d *dataDir) readFormat1(log *slog.Logger) (*migration, error) {
	if d.format != format1Text && d.format != migratingText {
		return nil, nil
	}

	m := &migration{dir: d, log: log, copied: d.format == migratingText}
	source := d
	if m.copied {
		// An interrupted migration may have rewritten the files already, so read the copy that it saved first.
		source = &dataDir{root: d.path(originalDir)}
	}
	path := source.path(nodeDir, stateFile)
	text, err := osfile.ReadPrivate(path, maxStateFile)
	if err == nil {
		err = json.Unmarshal(text, &m.member)
	} else if errors.Is(err, fs.ErrNotExist) { // the node has never joined a cluster
		err = source.checkEmpty(path)
	}
	if err != nil {
		return nil, fmt.Errorf("read node state from %s: %w", path, err)
	}

	if m.member.Server == "" {
		m.replica = &consensus.Format1{}
		return m, nil
	}
	m.replica, err = consensus.ReadFormat1(m.replicaConfig(source))
	if errors.Is(err, consensus.ErrCorrupt) {
		m.replica = &consensus.Format1{}
		m.tableErr = fmt.Errorf("load %s: %w", source.path(raftDir), err)
		return m, nil
	}
	return m, err
}

func (m *migration) replicaConfig(d *dataDir) consensus.Config {
	return consensus.Config{Dir: d.path(raftDir), ID: m.member.Server, Log: m.log}
}

// state returns the state file of format 1 in the current form, and writes nothing. It drops the peers, because format 1 lacks their names.
func (m *migration) state() *nodeState {
	old := m.member
	return &nodeState{
		Node: old.Node, Server: old.Server, Peers: map[string]peerState{},
		Cluster: clusterInfo{Name: old.Cluster, ID: old.Lineage, Incarnation: old.Incarnation, Generation: old.Generation, Profile: old.Profile},
		Forming: old.Forming, Joined: old.Settled, Left: old.Left, Recovered: old.Recovered, OnlyVoter: old.Server != "" && m.isSingleNode(),
	}
}

// isSingleNode reports whether the node is in no cluster or is its only server, so that its migration affects no other node.
func (m *migration) isSingleNode() bool {
	switch old, servers := m.member, m.replica.Servers; {
	case old.Node == "" || old.Left: // the node belongs to no cluster
		return true
	case len(servers) == 0: // the table is damaged, lost or not yet fetched
		return old.Server != "" && len(old.Peers) == 0 && (old.Settled || old.Forming)
	default:
		return len(servers) == 1 && servers[0].ID == old.Server
	}
}

// migrateFormat1 migrates a single node's data directory if it has format 1. It returns an error if the table is damaged, or the node
// belongs to a larger cluster. Such a cluster needs a new generation instead, which only an operator may start.
func (n *Node) migrateFormat1() error {
	m, err := n.dir.readFormat1(n.log)
	switch {
	case m == nil || err != nil:
		return err
	case !m.isSingleNode():
		return errFormat1Cluster(n.dir.root)
	case m.tableErr != nil:
		return fmt.Errorf("%w; run 'trunkline snapshot restore', or start with an empty data directory", m.tableErr)
	}
	if err := n.checkState(m.state()); err != nil {
		return err
	}
	return m.run()
}

func errFormat1Cluster(dir string) error {
	return fmt.Errorf("data directory %s has format 1 (release 06d001e9) and belongs to a cluster of several nodes; it is unchanged; "+
		`stop all nodes and follow "A cluster of 06d001e9" in docs/operations/upgrade.md, which runs 'trunkline recover' on one of them`, dir)
}

// explainFormat1State returns advice to move the node's directory away if an unparsable state file has format 1, and otherwise err. Such a
// file is left over from a node whose raftDir was removed.
func (d *dataDir) explainFormat1State(text []byte, err error) error {
	if old := (format1Member{}); json.Unmarshal(text, &old) != nil || old.Cluster == "" {
		return err
	}
	return fmt.Errorf("the file has format 1 (release 06d001e9), but its table is missing; move %s away too, as docs/operations/upgrade.md describes", d.path(nodeDir))
}

// run migrates the data directory from format 1, step by step, and stops at the first error. If the table is damaged, the migrated replica
// is empty, and the damaged files remain in originalDir.
func (m *migration) run() error {
	for _, step := range m.steps() {
		if err := step(); err != nil {
			return fmt.Errorf("migrate data directory %s from format 1: %w; nothing is lost, so try again once the cause is fixed", m.dir.root, err)
		}
	}
	m.log.Info("the data directory was migrated from format 1; the original is kept for a rollback", "original", m.dir.path(originalDir))
	return nil
}

// steps returns the migration's changes to the disk, in order: copy the original files unless that is done, rewrite the replica, delete the
// old CA key and certificate, rewrite the state file, and set the new format. The process may crash during or after any of them.
func (m *migration) steps() []func() error {
	d := m.dir
	partial := d.path(originalDir + ".new")
	setFormat := func(text string) func() error {
		return func() error { return osfile.WritePrivate(d.path(raftDir, formatFile), []byte(text)) }
	}
	var steps []func() error
	if !m.copied {
		steps = append(steps,
			func() error { return cmp.Or(os.RemoveAll(partial), os.Mkdir(partial, 0o700)) },
			func() error { return copyPrivate(d.path(raftDir), filepath.Join(partial, raftDir)) },
			func() error { return copyPrivate(d.path(nodeDir), filepath.Join(partial, nodeDir)) },
			func() error { return osfile.SyncDir(partial) },
			func() error { return os.RemoveAll(d.path(originalDir)) }, // the old release may have run since that copy was made
			func() error { return cmp.Or(os.Rename(partial, d.path(originalDir)), osfile.SyncDir(d.root)) },
			setFormat(migratingText),
		)
	}
	return append(steps,
		func() error { return consensus.Wipe(d.path(raftDir)) },
		func() error { return m.replica.Write(m.replicaConfig(d)) },
		func() error { return os.RemoveAll(d.path(nodeDir, "ca.key")) },
		func() error { return os.RemoveAll(d.path(nodeDir, "node.crt")) },
		func() error { return d.writeState(m.state()) },
		setFormat(formatText),
	)
}

// copyPrivate copies a directory tree, except the lock file, and syncs the copy, which only its owner may access.
func copyPrivate(from, to string) error {
	entries, err := os.ReadDir(from)
	if err = cmp.Or(err, os.Mkdir(to, 0o700)); err != nil {
		return err
	}

	for _, e := range entries {
		from, to := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		switch {
		case e.IsDir():
			err = copyPrivate(from, to)
		case e.Type().IsRegular() && e.Name() != lockFile:
			err = osfile.Replace(to, func(dst *os.File) error {
				src, err := os.Open(from)
				if err != nil {
					return err
				}
				_, err = io.Copy(dst, src)
				return errors.Join(err, src.Close())
			})
		}
		if err != nil {
			return err
		}
	}
	return osfile.SyncDir(to)
}

// report returns the node, cluster, generation and last log position of a directory of format 1, for a dry run of Recover. If the table is
// damaged, it returns an error with the report, and if the table is missing, only an error.
func (m *migration) report() (RecoverReport, error) {
	old := m.member
	if m.tableErr == nil && m.replica.Index == 0 {
		return RecoverReport{}, errNoTable
	}
	return RecoverReport{
		Node: old.Node, Server: old.Server, Cluster: old.Cluster, Generation: old.Generation, Term: m.replica.Term, Index: m.replica.Index,
	}, m.tableErr
}
