package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
	"github.com/trunkline-edge/trunkline/placement"
)

const (
	snapshotDir = "snapshots"
	wipeFile    = "wiping" // marks a wipe in progress
	asideDir    = "aside"  // where SetAside moves the files; named "aside.new" during the move
)

// lastSnapshot returns the term and index of the newest snapshot, or zeros if there is none.
func (r *Replica) lastSnapshot() (term, index uint64, err error) {
	list, err := r.snaps.List()
	if err != nil || len(list) == 0 {
		return 0, 0, err
	}
	return list[0].Term, list[0].Index, nil
}

// LastPosition returns the term and index of the last entry, committed or not. To find the more recent of two logs, compare the
// terms first and then the indexes.
func (r *Replica) LastPosition() (term, index uint64, err error) {
	if term, index, err = r.lastSnapshot(); err != nil {
		return 0, 0, fmt.Errorf("list snapshots: %w", err)
	}
	last, err := r.logs.LastIndex()
	if err != nil || last <= index {
		return term, index, err
	}
	var l raft.Log
	if err := r.logs.GetLog(last, &l); err != nil {
		return 0, 0, err
	}
	return l.Term, last, nil
}

// HasEntry reports whether the log contains the entry with the given term and index. It is also true for any index before the log's first
// entry, and for an empty log, because a snapshot has replaced those entries.
func (r *Replica) HasEntry(term, index uint64) bool {
	if first, err := r.logs.FirstIndex(); err == nil && (first == 0 || index < first) {
		return true
	}
	var l raft.Log
	return r.logs.GetLog(index, &l) == nil && l.Term == term
}

// ReadTable returns the table of a stopped replica, without changing its log. Every entry counts as committed.
func ReadTable(cfg Config) (*placement.Table, error) {
	table := placement.New()
	r, err := New(cfg, table)
	if err != nil {
		return nil, fmt.Errorf("open replica: %w", err)
	}
	defer r.Close()

	applied, err := r.loadLastSnapshot()
	if err != nil {
		return nil, fmt.Errorf("load snapshot: %w", err)
	}
	last, err := r.logs.LastIndex()
	if err != nil {
		return nil, err
	}
	for index := applied + 1; index <= last; index++ {
		entry := new(raft.Log)
		if err := r.logs.GetLog(index, entry); err != nil {
			return nil, fmt.Errorf("%w: read log entry %d: %w", ErrCorrupt, index, err)
		}
		r.fsm.ApplyBatch([]*raft.Log{entry})
	}
	return table, r.fsm.fatalError()
}

// loadLastSnapshot restores the table from the newest snapshot, and returns its index, or 0 if there is none.
func (r *Replica) loadLastSnapshot() (index uint64, err error) {
	list, err := r.snaps.List()
	if err != nil || len(list) == 0 {
		return 0, err
	}
	_, content, err := r.snaps.Open(list[0].ID)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return list[0].Index, r.fsm.Restore(content)
}

// Recover starts a new cluster generation from one stopped replica, after the permanent loss of a majority of voters. Every
// entry in the replica's log counts as committed. The lost voters must not return with their old data.
//
// The voters argument lists the new voters, including this replica. The begin callback returns the command that starts the
// new generation. Recover returns the index of that generation's first entry, and is safe to retry after an interruption.
func Recover(cfg Config, voters []string, begin func(last placement.ClusterInfo) placement.Recover) (index uint64, err error) {
	table := placement.New()
	r, err := New(cfg, table)
	if err != nil {
		return 0, fmt.Errorf("open replica: %w", err)
	}
	defer r.Close()

	_, trans := raft.NewInmemTransport(raft.ServerAddress(cfg.ID)) // raft uses this transport only to encode addresses
	err = raft.RecoverCluster(r.raftConfig(), r.fsm, r.logs, r.stable, r.snaps, trans, voterConfiguration(voters))
	if err := cmp.Or(r.fsm.fatalError(), err); err != nil {
		return 0, fmt.Errorf("replay raft log: %w", err)
	}

	term, last, err := r.LastPosition()
	if err != nil {
		return 0, fmt.Errorf("read log position: %w", err)
	}
	if now, err := r.stable.GetUint64([]byte("CurrentTerm")); err == nil {
		term = max(term, now)
	}

	index = last + 1
	first := begin(table.Cluster())
	if err := startGeneration(table, index, first); err != nil {
		return 0, fmt.Errorf("start new generation: %w", err)
	}
	entry := raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: placement.AppendEntry(nil, &first), AppendedAt: r.cfg.Now()}
	if err := r.logs.StoreLog(&entry); err != nil {
		return 0, fmt.Errorf("store recovery entry: %w", err)
	}
	return index, nil
}

// Wipe removes the log, the vote and the snapshots of a closed replica. The next replica in dir needs a new ID. Wipe first writes a marker
// file, so that after an interruption the next call to [New] removes the remaining files.
func Wipe(dir string) error {
	if err := errors.Join(os.WriteFile(filepath.Join(dir, wipeFile), nil, 0o600), osfile.SyncDir(dir)); err != nil {
		return fmt.Errorf("create wipe marker: %w", err)
	}
	return finishWipe(dir)
}

// finishWipe removes the replica's files from dir, and then the marker wipeFile. It does nothing if that marker does not exist.
func finishWipe(dir string) error {
	_, err := os.Lstat(filepath.Join(dir, wipeFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err == nil {
		err = eachReplicaFile(dir, os.RemoveAll)
	}
	if err == nil {
		err = osfile.SyncDir(dir)
	}
	if err == nil {
		err = os.Remove(filepath.Join(dir, wipeFile))
	}
	if err == nil {
		err = osfile.SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("remove replica files: %w", err)
	}
	return nil
}

// eachReplicaFile calls f with the path of the vote file, the snapshot directory and each log segment in dir.
func eachReplicaFile(dir string, f func(path string) error) error {
	list, err := os.ReadDir(dir)
	for _, e := range list {
		if name := e.Name(); name == voteFile || name == snapshotDir || strings.HasPrefix(name, segmentPrefix) {
			err = errors.Join(err, f(filepath.Join(dir, name)))
		}
	}
	return err
}

// SetAside moves a replica's files to a subdirectory instead of deleting them, because they may be the last copy of the
// table. If the subdirectory already holds an earlier copy, SetAside keeps that copy and wipes the current files. It is safe
// to retry after a crash.
func SetAside(dir string) error {
	aside := filepath.Join(dir, asideDir)
	if _, err := os.Lstat(aside); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, Wipe(dir))
	}

	err := moveReplicaFiles(dir, aside+".new")
	if err == nil {
		err = os.Rename(aside+".new", aside)
	}
	if err == nil {
		err = osfile.SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("move replica files to %s: %w", aside, err)
	}
	return nil
}

// RestoreAside replaces the replica's current files with the files that SetAside saved. If none were saved, it keeps the
// current files.
func RestoreAside(dir string) error {
	err := SetAside(dir)
	aside := filepath.Join(dir, asideDir)
	if err == nil { // rename the directory first, so that SetAside can recover from a crash during the move
		err = os.Rename(aside, aside+".new")
	}
	if err == nil {
		err = moveReplicaFiles(aside+".new", dir)
	}
	if err == nil {
		err = os.Remove(aside + ".new")
	}
	if err != nil {
		return fmt.Errorf("restore replica files from %s: %w", aside, err)
	}
	return nil
}

// DropAside deletes the subdirectory in which SetAside has saved a replica's files.
func DropAside(dir string) error { return os.RemoveAll(filepath.Join(dir, asideDir)) }

func moveReplicaFiles(from, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	err := eachReplicaFile(from, func(path string) error { return os.Rename(path, filepath.Join(to, filepath.Base(path))) })
	return errors.Join(err, osfile.SyncDir(to), osfile.SyncDir(from))
}
