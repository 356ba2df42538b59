package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

// segmentSize is the size of a segment file in bytes. Tests lower it.
var segmentSize int64 = 16 << 20

// logStore is a raft.MonotonicLogStore backed by segment files.
//
// A failed write or sync leaves the disk in an unknown state, so all later writes return the same error. If creating a
// segment fails, for example on a full disk, the log stays usable and the caller can retry.
type logStore struct {
	dir  string
	open func(path string, size int64) (File, error)

	mu       diskLock   // held while the log is modified and synced
	segments []*segment // oldest first
	writeErr error
	buf      []byte
	disk     *diskMonitor

	// refsMu guards refs and first, which locate the log's entries in the segment files. It is separate from mu so that entries can be read
	// during a sync. Writers hold both locks.
	refsMu sync.RWMutex
	refs   []entryRef // refs[i] locates the entry with index first+i
	first  uint64     // index of the oldest entry; valid only if refs is not empty
}

func openLog(dir string, open func(string, int64) (File, error), disk *diskMonitor) (*logStore, error) {
	s := &logStore{dir: dir, open: open, disk: disk, mu: make(diskLock, 1)}
	if err := s.load(); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *logStore) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, seg := range s.segments {
		seg.file.Close()
	}
	s.segments = nil
	if s.writeErr == nil {
		s.writeErr = os.ErrClosed
	}
}

// writeError returns the error that disabled the log, if any. During a write, writeError returns nil instead of waiting, so
// that a hung disk cannot block the caller.
func (s *logStore) writeError() error {
	if s == nil || !s.mu.TryLock() {
		return nil
	}
	defer s.mu.Unlock()
	return s.writeErr
}

func (s *logStore) IsMonotonic() bool { return true }

func (s *logStore) FirstIndex() (uint64, error) {
	s.refsMu.RLock()
	defer s.refsMu.RUnlock()
	if len(s.refs) == 0 {
		return 0, nil
	}
	return s.first, nil
}

func (s *logStore) LastIndex() (uint64, error) {
	s.refsMu.RLock()
	defer s.refsMu.RUnlock()
	return s.lastIndexLocked(), nil
}

func (s *logStore) lastIndexLocked() uint64 {
	if len(s.refs) == 0 {
		return 0
	}
	return s.first + uint64(len(s.refs)) - 1
}

// trailingEntries returns the number of entries to keep after a snapshot. It counts the newest entries that fit in the given
// number of bytes, and clamps the count between minTrailing and maxTrailing. If the whole log fits, it returns maxTrailing.
func (s *logStore) trailingEntries(bytes int64) uint64 {
	s.refsMu.RLock()
	defer s.refsMu.RUnlock()
	n := 0
	for n < len(s.refs) && n < maxTrailing {
		if bytes -= int64(s.refs[len(s.refs)-1-n].size); bytes < 0 {
			return max(uint64(n), minTrailing)
		}
		n++
	}
	return maxTrailing
}

// GetLog reads the entry at index into l. It returns raft.ErrLogNotFound for an index outside the log, and ErrCorrupt if the entry's
// checksum is wrong.
func (s *logStore) GetLog(index uint64, l *raft.Log) error {
	s.refsMu.RLock()
	if len(s.refs) == 0 || index < s.first || index > s.lastIndexLocked() {
		s.refsMu.RUnlock()
		return raft.ErrLogNotFound
	}
	r := s.refs[index-s.first]
	r.seg.readers.Add(1)
	defer r.seg.readers.Done()
	s.refsMu.RUnlock()

	b := make([]byte, r.size)
	if _, err := r.seg.file.ReadAt(b, int64(r.offset)); err != nil {
		return fmt.Errorf("read log entry %d: %w", index, err)
	}
	return readEntry(b, index, l)
}

func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries and syncs them. If the new entries would leave a gap, a snapshot has superseded the existing
// log, so StoreLogs deletes that log first.
func (s *logStore) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.refs) > 0 && logs[0].Index > s.lastIndexLocked()+1 {
		if err := s.removeAll(); err != nil {
			return err
		}
	}

	for len(logs) > 0 {
		n, err := s.writeBatch(logs)
		if err != nil {
			return fmt.Errorf("write raft log: %w", err)
		}
		logs = logs[n:]
	}
	return nil
}

// writeBatch writes and syncs as many of the entries as fit in one batch, about a quarter of a segment, and returns their number. It
// returns an error if they are not consecutive or one is too large. The caller holds s.mu.
func (s *logStore) writeBatch(logs []*raft.Log) (n int, err error) {
	first := logs[0].Index
	s.buf = beginBatch(s.buf[:0])
	var sizes []int
	for n < len(logs) && int64(len(s.buf)) < segmentSize/4 {
		l := logs[n]
		if l.Index != first+uint64(n) {
			return 0, fmt.Errorf("non-consecutive log entry %d after %d", l.Index, first+uint64(n)-1)
		}
		if len(l.Data)+len(l.Extensions) > maxEntrySize {
			return 0, fmt.Errorf("log entry %d is too large: %d bytes (limit %d)", l.Index, len(l.Data)+len(l.Extensions), maxEntrySize)
		}
		at := len(s.buf)
		s.buf = appendEntry(s.buf, l)
		sizes = append(sizes, len(s.buf)-at)
		n++
	}

	s.buf = endBatch(s.buf, first, n)
	return n, s.flushBatch(first, sizes)
}

// flushBatch appends the batch in s.buf to the newest segment, or to a new one if it does not fit, syncs it and indexes its entries. A
// failed write or sync disables all later writes. The caller holds s.mu.
func (s *logStore) flushBatch(first uint64, sizes []int) error {
	if s.writeErr != nil {
		return s.writeErr
	}

	var seg *segment
	if n := len(s.segments); n > 0 {
		seg = s.segments[n-1]
	}
	if seg == nil || seg.used+int64(len(s.buf)) > segmentSize {
		var err error
		if seg, err = s.createSegment(first); err != nil {
			return err
		}
	}

	if err := s.disk.writeAndSync(seg.file, s.buf, seg.used); err != nil {
		s.writeErr = fmt.Errorf("write and sync %s: %w", seg.path, err)
		return s.writeErr
	}
	s.indexBatch(seg, int(seg.used), first, sizes)
	seg.used += int64(len(s.buf))
	return nil
}

// createSegment creates the next segment file, syncs the directory, and appends the segment to the log. The file's name contains first, the
// index of its first entry. After a truncation, createSegment may raise that number, so that the name sorts after all existing segments.
func (s *logStore) createSegment(first uint64) (*segment, error) {
	if n := len(s.segments); n > 0 {
		first = max(first, s.segments[n-1].first+1)
	}

	path := filepath.Join(s.dir, fmt.Sprintf("%s%016x", segmentPrefix, first))
	f, err := s.open(path, segmentSize)
	if err == nil {
		err = osfile.SyncDir(s.dir)
	}
	if err != nil {
		if f != nil {
			f.Close()
		}
		os.Remove(path)
		return nil, fmt.Errorf("create log segment: %w", err)
	}

	seg := &segment{path: path, file: f, first: first}
	s.segments = append(s.segments, seg)
	return seg, nil
}

// indexBatch records the location of each entry in a batch. The batch starts at offset in seg, and its first entry has index
// first. Existing entries at or above that index are dropped.
func (s *logStore) indexBatch(seg *segment, offset int, first uint64, sizes []int) {
	s.refsMu.Lock()
	defer s.refsMu.Unlock()
	if len(s.refs) > 0 && first <= s.lastIndexLocked() {
		s.refs = s.refs[:max(first, s.first)-s.first]
	}
	if len(s.refs) == 0 {
		s.first = first
	}

	offset += batchHeaderSize
	for _, size := range sizes {
		s.refs = append(s.refs, entryRef{seg, uint32(offset), uint32(size)})
		offset += size
	}
}

// DeleteRange removes the entries with indexes in [from, to]. It returns an error unless they are a prefix or a suffix of the log, or the
// whole log.
func (s *logStore) DeleteRange(from, to uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case len(s.refs) == 0:
		return nil
	case from <= s.first && to >= s.lastIndexLocked():
		return s.removeAll()
	case from <= s.first:
		return s.dropThrough(to)
	case to < s.lastIndexLocked():
		return fmt.Errorf("cannot delete entries %d to %d from the middle of the log (%d to %d)", from, to, s.first, s.lastIndexLocked())
	}

	// Remove the suffix by writing an empty batch, which truncates the log at the batch's first index.
	s.buf = endBatch(beginBatch(s.buf[:0]), from, 0)
	return s.flushBatch(from, nil)
}

// dropThrough drops all entries up to and including the given index, and deletes the segment files that become unused, except the newest.
// Dropped entries in a remaining segment reappear after a restart, which is harmless.
func (s *logStore) dropThrough(to uint64) error {
	if to >= s.first {
		s.refsMu.Lock()
		s.refs = append([]entryRef(nil), s.refs[to-s.first+1:]...)
		s.first = to + 1
		s.refsMu.Unlock()
	}
	for len(s.segments) > 1 && s.segments[0] != s.refs[0].seg {
		if err := s.removeOldestSegment(); err != nil {
			return err
		}
	}
	return nil
}

// removeAll empties the log and deletes every segment file. It starts with the oldest, so that a crash cannot leave a gap in the log.
func (s *logStore) removeAll() error {
	s.refsMu.Lock()
	s.refs = nil
	s.refsMu.Unlock()
	for len(s.segments) > 0 {
		if err := s.removeOldestSegment(); err != nil {
			return err
		}
	}
	return nil
}

// removeOldestSegment waits for the readers of the oldest segment, closes and deletes its file, and syncs the directory. The caller must
// first drop the segment's entries from s.refs.
func (s *logStore) removeOldestSegment() error {
	seg := s.segments[0]
	seg.readers.Wait()
	seg.file.Close()
	if err := os.Remove(seg.path); err != nil {
		return fmt.Errorf("remove log segment: %w", err)
	}
	s.segments = s.segments[1:]
	return osfile.SyncDir(s.dir)
}

// guardedLog wraps a log store. It stops the replica after storage errors that would make raft panic or lose track of its
// last index.
type guardedLog struct {
	raft.LogStore
	abort        func(error) error
	lastSnapshot func() (term, index uint64, err error)
	truncated    atomic.Bool // a suffix was deleted and has not been replaced yet
}

func (g *guardedLog) IsMonotonic() bool {
	m, ok := g.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// GetLog reads the entry at index into l. On any error but raft.ErrLogNotFound, GetLog stops the replica, because raft would panic on
// the error.
func (g *guardedLog) GetLog(index uint64, l *raft.Log) error {
	err := g.LogStore.GetLog(index, l)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return g.abort(fmt.Errorf("read raft log: %w", err))
	}
	return err
}

func (g *guardedLog) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries. It stops the replica if the first write after a truncation fails. Otherwise raft would keep its
// last index from before the truncation, and reject the entries of every leader.
func (g *guardedLog) StoreLogs(logs []*raft.Log) error {
	err := g.LogStore.StoreLogs(logs)
	if g.truncated.Swap(false) && err != nil {
		return g.abort(fmt.Errorf("replace truncated log entries: %w", err))
	}
	return err
}

// DeleteRange deletes entries, but keeps any that follow a newly installed snapshot. After installing a snapshot, raft asks
// to delete the whole log, yet still expects to find those later entries.
//
// If the log conflicts with the snapshot, DeleteRange deletes the whole log and stops the replica. Raft then reads the
// correct last index at the next start.
func (g *guardedLog) DeleteRange(from, to uint64) error {
	first, firstErr := g.FirstIndex()
	last, lastErr := g.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil {
		return err
	}
	if to < last {
		return g.LogStore.DeleteRange(from, to)
	}

	g.truncated.Store(true)
	term, index, err := g.lastSnapshot()
	if err != nil || from > first || index < first || index > last {
		return g.LogStore.DeleteRange(from, to)
	}

	// The snapshot's last entry is in the log, so read it and compare the terms. If they match, the later entries continue the snapshot, so
	// delete only the entries up to that one.
	var l raft.Log
	if err := g.GetLog(index, &l); err != nil {
		return err
	}
	if l.Term == term {
		return g.LogStore.DeleteRange(from, index)
	}

	if err := g.LogStore.DeleteRange(from, to); err != nil {
		return err
	}
	return g.abort(fmt.Errorf("raft log (last index %d) conflicts with the leader's snapshot at index %d and was discarded", last, index))
}
