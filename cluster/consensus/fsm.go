package consensus

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
)

// fsm is the raft.FSM that applies committed entries to the table. It also signals when a snapshot is due, and holds the error that has
// stopped the replica. Raft calls it from one goroutine.
type fsm struct {
	table        *placement.Table
	longestApply atomic.Int64 // in nanoseconds

	snapshotBytes int64
	appliedBytes  int64 // bytes applied since the last snapshot request
	snapshotDue   chan struct{}

	once   sync.Once
	failed chan struct{} // closed when the replica fails
	err    error         // set before failed is closed
}

type applyResult struct {
	results []placement.Result
	err     error
}

func newFSM(table *placement.Table, snapshotBytes int64) *fsm {
	return &fsm{table: table, snapshotBytes: snapshotBytes, snapshotDue: make(chan struct{}, 1), failed: make(chan struct{})}
}

// Apply applies one log entry to the table, returns the results, and asks for a snapshot once enough bytes have been applied. A failure
// stops the replica, and Apply then rejects all later entries, so that the table never skips an entry.
func (m *fsm) Apply(l *raft.Log) any {
	if err := m.fatalError(); err != nil {
		return applyResult{err: err}
	}

	began := time.Now()
	results, err := m.table.Apply(l.Index, l.Data, nil)
	m.longestApply.Store(max(m.longestApply.Load(), int64(time.Since(began))))
	if err != nil {
		m.fail(fmt.Errorf("apply log entry %d: %w", l.Index, err))
	}

	m.appliedBytes += int64(len(l.Data))
	if m.appliedBytes >= m.snapshotBytes {
		m.appliedBytes = 0
		chans.Wake(m.snapshotDue)
	}
	return applyResult{results, err}
}

// ApplyBatch applies the commands among the entries to the table, and skips the others. It implements raft.BatchingFSM, because with a
// plain FSM raft does not count configuration entries as applied, and refuses to take a snapshot right after a configuration change.
func (m *fsm) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, len(logs))
	for i, l := range logs {
		if l.Type == raft.LogCommand {
			out[i] = m.Apply(l)
		}
	}
	return out
}

func (m *fsm) fail(err error) {
	m.once.Do(func() {
		m.err = err
		close(m.failed)
	})
}

// fatalError returns the error that stopped the replica, or nil.
func (m *fsm) fatalError() error {
	if chans.IsClosed(m.failed) {
		return m.err
	}
	return nil
}

// Snapshot captures the table. It returns an error once the replica has failed, because raft would otherwise drop unapplied
// entries from the log.
func (m *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := m.fatalError(); err != nil {
		return nil, err
	}
	return fsmSnapshot{m.table.Snapshot()}, nil
}

// Restore replaces the table with a snapshot. If the snapshot is corrupt or needs a higher feature level, Restore stops the replica and
// returns the error, because raft has already stored that snapshot as its latest.
func (m *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	if err := m.table.Restore(bufio.NewReaderSize(r, 1<<20)); err != nil {
		if !errors.Is(err, placement.ErrLevel) {
			err = fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		m.fail(err)
		return err
	}
	return nil
}

type fsmSnapshot struct{ snap *placement.Snapshot }

func (f fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	b := bufio.NewWriterSize(sink, 1<<20)
	_, err := f.snap.WriteTo(b)
	if err == nil {
		err = b.Flush()
	}
	if err != nil {
		_ = sink.Cancel()
		return fmt.Errorf("write snapshot: %w", err)
	}
	return sink.Close()
}

func (fsmSnapshot) Release() {}
