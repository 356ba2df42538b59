package consensus

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

// errNotFound is returned for an unset key. Raft matches this exact text, so it must not change.
var errNotFound = errors.New("not found")

// The vote file stores the current term and this replica's vote. It holds the same record in two blocks:
//
//	u32 CRC-32C of all that follows it | u32 length of the JSON | JSON object
//
// An update overwrites and syncs the first block, then the second. Updates therefore need no free disk space, and a crash
// leaves at least one block intact. If the first block is damaged, the second block holds the last acknowledged update.
const (
	voteFile       = "vote"
	voteBlockSize  = 4096
	voteHeaderSize = 8
)

// stableStore is the raft.StableStore that holds the current term and this replica's vote, in memory and in the vote file.
type stableStore struct {
	file  File
	disk  *diskMonitor
	abort func(error) error // called after a failed write

	mu       diskLock
	values   map[string][]byte
	writeErr error
}

func openStable(dir string, open func(string, int64) (File, error), disk *diskMonitor, abort func(error) error) (*stableStore, error) {
	f, err := open(filepath.Join(dir, voteFile), 2*voteBlockSize)
	if err != nil {
		return nil, fmt.Errorf("open vote file: %w", err)
	}
	s := &stableStore{file: f, disk: disk, abort: abort, mu: make(diskLock, 1)}
	if err := errors.Join(osfile.SyncDir(dir), s.read()); err != nil {
		f.Close()
		return nil, fmt.Errorf("read vote file: %w", err)
	}
	return s, nil
}

func (s *stableStore) read() error {
	b := make([]byte, 2*voteBlockSize)
	if _, err := s.file.ReadAt(b, 0); err != nil && err != io.EOF {
		return err
	}

	first, _, firstOK := readVote(b[:voteBlockSize])
	second, secondEmpty, secondOK := readVote(b[voteBlockSize:])
	switch {
	case firstOK:
		s.values = first
	case secondOK:
		s.values = second
	case secondEmpty: // the file is new, or its first write was torn
		s.values = map[string][]byte{}
	default:
		return ErrCorrupt
	}

	if !bytes.Equal(b[:voteBlockSize], b[voteBlockSize:]) {
		return s.write() // both blocks need the newest vote, in case one is damaged later
	}
	return nil
}

func readVote(b []byte) (values map[string][]byte, empty, ok bool) {
	n := int(binary.BigEndian.Uint32(b[4:]))
	if n > len(b)-voteHeaderSize || binary.BigEndian.Uint32(b) != crc32.Checksum(b[4:voteHeaderSize+n], castagnoli) {
		return nil, nonzeroEnd(b, 0) == 0, false
	}
	if err := json.Unmarshal(b[voteHeaderSize:voteHeaderSize+n], &values); err != nil {
		return nil, false, false
	}
	return values, false, true
}

func (s *stableStore) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writeErr == nil {
		s.writeErr = os.ErrClosed
		s.file.Close()
	}
}

// Set stores value under key and syncs the vote file. If the write fails, Set stops the replica.
func (s *stableStore) Set(key, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writeErr != nil {
		return s.abort(s.writeErr)
	}
	s.values[string(key)] = append([]byte(nil), value...)
	if err := s.write(); err != nil {
		s.writeErr = fmt.Errorf("write vote file: %w", err)
		s.file.Close()
		return s.abort(s.writeErr)
	}
	return nil
}

func (s *stableStore) write() error {
	text, err := json.Marshal(s.values)
	if err != nil {
		return err
	}
	if len(text) > voteBlockSize-voteHeaderSize {
		return fmt.Errorf("vote record of %d bytes exceeds the limit of %d bytes", len(text), voteBlockSize-voteHeaderSize)
	}

	b := make([]byte, voteBlockSize)
	binary.BigEndian.PutUint32(b[4:], uint32(len(text)))
	copy(b[voteHeaderSize:], text)
	binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:voteHeaderSize+len(text)], castagnoli))

	if err := s.disk.writeAndSync(s.file, b, 0); err != nil {
		return err
	}
	return s.disk.writeAndSync(s.file, b, voteBlockSize)
}

func (s *stableStore) Get(key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, ok := s.values[string(key)]
	if !ok {
		return nil, errNotFound
	}
	return append([]byte(nil), v...), nil
}

func (s *stableStore) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

func (s *stableStore) GetUint64(key []byte) (uint64, error) {
	v, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("read vote file: value of %q has %d bytes, want 8", key, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}
