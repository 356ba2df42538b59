package consensus

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/placement"
)

// These are the magic bytes of a backup file and the size limit of its header. The file has this layout:
//
//	magic and version | u32 header length | JSON header | u64 table length | table snapshot | SHA-256 of all preceding bytes
//
// Integers are big endian.
const (
	backupMagic     = "TRKSAV\x00\x01"
	maxBackupHeader = 4096
)

// ErrInvalidBackup means that a backup is truncated, damaged or of an unsupported version.
var ErrInvalidBackup = errors.New("invalid backup")

// BackupInfo describes a backup: when and by whom it was written, its log position and its size. After a backup has been read, it also has
// the cluster's identity, and the table's statistics and records.
type BackupInfo struct {
	// SavedAt is the time of the backup. SavedBy is the ID of the replica that wrote the backup.
	SavedAt time.Time `json:"saved_at"`
	SavedBy string    `json:"saved_by"`
	// Index is the index of the last entry in the backup. Term is the replica's term at the time of the backup.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Bytes is the size of the table snapshot.
	Bytes int64 `json:"bytes"`

	Cluster placement.ClusterInfo `json:"-"`
	Stats   placement.Stats       `json:"-"`
	Records []placement.Record    `json:"-"`
	// Table is the backup's table. Only Inspect sets it.
	Table *placement.Table `json:"-"`
}

// Save writes a backup of this replica's table to w, and returns its metadata. To include every committed entry, call Save on the leader
// after Barrier.
func (r *Replica) Save(w io.Writer) (BackupInfo, error) {
	snap := r.fsm.table.Snapshot()
	length, err := snap.WriteTo(io.Discard)
	if err != nil {
		return BackupInfo{}, fmt.Errorf("compute snapshot size: %w", err)
	}
	info := BackupInfo{SavedAt: r.cfg.Now().UTC(), SavedBy: r.cfg.ID, Index: snap.Index, Term: r.Term(), Bytes: length}
	if err := writeBackup(w, info, snap); err != nil {
		return info, fmt.Errorf("write backup: %w", err)
	}
	return info, nil
}

func writeBackup(w io.Writer, info BackupInfo, table io.WriterTo) error {
	head, err := json.Marshal(info)
	if err != nil {
		return err
	}

	b := bufio.NewWriterSize(w, 1<<18)
	sum := sha256.New()
	out := io.MultiWriter(b, sum)

	head = append(binary.BigEndian.AppendUint32([]byte(backupMagic), uint32(len(head))), head...)
	if _, err = out.Write(binary.BigEndian.AppendUint64(head, uint64(info.Bytes))); err == nil {
		_, err = table.WriteTo(out)
	}
	if err == nil {
		_, err = b.Write(sum.Sum(nil))
	}
	if err == nil {
		err = b.Flush()
	}
	return err
}

// Inspect reads and verifies a whole backup. It returns the backup's metadata, with its cluster's identity, statistics and records.
func Inspect(r io.Reader) (BackupInfo, error) {
	info, table, err := readBackup(r)
	info.Table = table
	return info, err
}

func readBackup(src io.Reader) (info BackupInfo, table *placement.Table, err error) {
	invalid := func(what string, err error) (BackupInfo, *placement.Table, error) {
		return info, nil, fmt.Errorf("%w: %s: %w", ErrInvalidBackup, what, err)
	}

	sum := sha256.New()
	file := bufio.NewReaderSize(src, 1<<18)
	in := io.TeeReader(file, sum)
	start := make([]byte, len(backupMagic)+4)
	if _, err := io.ReadFull(in, start); err != nil {
		return invalid("read header", err)
	}
	n := binary.BigEndian.Uint32(start[len(backupMagic):])
	if magic := string(start[:len(backupMagic)]); magic != backupMagic {
		return invalid("unsupported format", fmt.Errorf("file starts with %q; use a file written by 'trunkline snapshot save'", magic))
	}
	if n > maxBackupHeader {
		return invalid("read header", fmt.Errorf("header length %d exceeds the limit of %d bytes", n, maxBackupHeader))
	}

	head := make([]byte, n+8)
	if _, err := io.ReadFull(in, head); err != nil {
		return invalid("read header", err)
	}
	if err := json.Unmarshal(head[:n], &info); err != nil {
		return invalid("parse header", err)
	}

	table = placement.New()
	body := &io.LimitedReader{R: in, N: int64(binary.BigEndian.Uint64(head[n:]))}
	if err := table.Restore(body); err != nil {
		return invalid("read table", err)
	}

	want := sum.Sum(nil)
	// Read the checksum from file, so that it is not hashed itself, and ask for one more byte to detect data after it.
	got := make([]byte, len(want)+1)
	if n, err := io.ReadFull(file, got); string(got[:n]) != string(want) || body.N != 0 {
		return invalid("verify file", errors.Join(ErrCorrupt, err))
	}

	info.Cluster = table.Cluster()
	info.Stats = table.Stats()
	for _, name := range table.Records("") {
		record, _ := table.Record(name)
		info.Records = append(info.Records, record)
	}
	return info, table, nil
}

// Restore replaces the cluster's table with a backup and ends all node leases. It must be called on the leader.
//
// The begin callback receives the ClusterInfo of the backup (saved) and of the current table (present). It returns the
// command that starts the new generation. The commands in edits are applied to the backup's table before it replaces the current one.
func (r *Replica) Restore(
	ctx context.Context, src io.Reader, begin func(saved, present placement.ClusterInfo) placement.Recover, edits ...placement.Command,
) (BackupInfo, error) {
	info, table, err := readBackup(src)
	if err != nil {
		return info, err
	}

	if err := startGeneration(table, table.Index()+1, begin(info.Cluster, r.fsm.table.Cluster())); err != nil {
		return info, fmt.Errorf("start new generation: %w", err)
	}
	for _, edit := range edits {
		results, err := table.Apply(table.Index()+1, placement.AppendEntry(nil, edit), nil)
		if err == nil && results[0].Outcome != placement.Done {
			err = fmt.Errorf("outcome %d", results[0].Outcome)
		}
		if err != nil {
			return info, fmt.Errorf("apply %T to the backup: %w", edit, err)
		}
	}

	snap := table.Snapshot()
	length, err := snap.WriteTo(io.Discard)
	if err != nil {
		return info, fmt.Errorf("compute snapshot size: %w", err)
	}

	reader, writer := io.Pipe()
	go func() { // this goroutine exits when reader is closed
		_, err := snap.WriteTo(writer)
		writer.CloseWithError(err)
	}()
	defer reader.Close()

	err = r.callRaft(ctx, func(rf *raft.Raft) error {
		r.activeRestores.Add(1) // makes shutdown wait, because raft panics if stopped during a restore
		defer r.activeRestores.Add(-1)
		return rf.Restore(&raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: snap.Index, Size: length}, reader, 0)
	})
	if err != nil {
		return info, fmt.Errorf("restore snapshot: %w", err)
	}
	return info, nil
}

// startGeneration applies a Recover command, which starts a new cluster generation, to table at index. It returns an error if the table
// rejects the command.
func startGeneration(table *placement.Table, index uint64, begin placement.Recover) error {
	results, err := table.Apply(index, placement.AppendEntry(nil, &begin), nil)
	if err == nil && results[0].Outcome != placement.Done {
		err = fmt.Errorf("apply Recover command: cannot advance from generation %d to %d (outcome %d)", table.Generation(), begin.Generation, results[0].Outcome)
	}
	return err
}
