package consensus

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/placement"
)

// Format1 holds the table, the servers and the last log position of an old replica, for its migration. The build of commit 06d001e9 wrote
// such replicas. Their files have the current layout, but entries and snapshots have an older encoding, and servers have network addresses.
type Format1 struct {
	// Term and Index identify the last entry. They are zero for an empty replica.
	Term, Index uint64
	Servers     []Server

	currentTerm uint64
	table       *placement.Table
}

// ReadFormat1 returns the table, servers and log position of an old replica in cfg.Dir. It reads the newest snapshot and applies all later
// entries, committed or not. The files stay valid for the release that wrote them.
func ReadFormat1(cfg Config) (*Format1, error) {
	old := &Format1{table: placement.New()}
	r, err := New(cfg, old.table)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	old.currentTerm, err = r.stable.GetUint64([]byte("CurrentTerm"))
	if err != nil && !errors.Is(err, errNotFound) {
		return nil, err
	}
	if err := old.readSnapshot(r); err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	return old, old.replayLog(r)
}

func (f *Format1) readSnapshot(r *Replica) error {
	list, err := r.snaps.List()
	if err != nil || len(list) == 0 {
		return err
	}
	meta, body, err := r.snaps.Open(list[0].ID)
	if err != nil {
		return err
	}
	f.Term, f.Index = meta.Term, meta.Index
	f.Servers = serversOf(meta.Configuration)
	return r.fsm.Restore(body)
}

func (f *Format1) replayLog(r *Replica) error {
	last, err := r.logs.LastIndex()
	for err == nil && f.Index < last {
		var l raft.Log
		switch err = r.logs.GetLog(f.Index+1, &l); {
		case err != nil:
		case l.Type == raft.LogCommand:
			err = f.table.ApplyFormat1(l.Index, l.Data)
		case l.Type == raft.LogConfiguration:
			f.Servers = serversOf(raft.DecodeConfiguration(l.Data))
		}
		if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, placement.ErrEntry) {
			err = fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		f.Term = l.Term
		f.Index++
	}
	if err != nil {
		return fmt.Errorf("read log entry %d: %w", f.Index, err)
	}
	return nil
}

// Write stores the table and the servers as the first snapshot of the empty replica in cfg.Dir, and saves the old term. It raises the table
// to the highest feature level. It does nothing if the old replica was empty. Call it only once.
func (f *Format1) Write(cfg Config) error {
	if f.Index == 0 {
		return nil
	}

	// The highest feature level is safe at once, because no older node can be a member.
	index := f.Index + 1
	if _, err := f.table.Apply(index, placement.AppendEntry(nil, &placement.RaiseLevel{Level: placement.MaxLevel}), nil); err != nil {
		return err
	}

	var conf raft.Configuration
	for _, s := range f.Servers {
		server := raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.ID), Suffrage: raft.Nonvoter}
		if s.Voter {
			server.Suffrage = raft.Voter
		}
		conf.Servers = append(conf.Servers, server)
	}

	r, err := New(cfg, f.table)
	if err != nil {
		return err
	}
	defer r.Close()

	_, trans := raft.NewInmemTransport(raft.ServerAddress(cfg.ID)) // raft uses this transport only to encode addresses
	sink, err := r.snaps.Create(raft.SnapshotVersionMax, index, f.Term, conf, index, trans)
	if err != nil {
		return fmt.Errorf("create snapshot: %w", err)
	}
	return cmp.Or(fsmSnapshot{f.table.Snapshot()}.Persist(sink), r.stable.SetUint64([]byte("CurrentTerm"), max(f.currentTerm, f.Term)))
}
