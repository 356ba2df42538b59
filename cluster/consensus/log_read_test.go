package consensus

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// hookedFile runs a hook before each read and each sync.
type hookedFile struct {
	File
	read, sync *func()
}

func (f hookedFile) ReadAt(b []byte, at int64) (int, error) {
	(*f.read)()
	return f.File.ReadAt(b, at)
}

func (f hookedFile) Sync() error {
	(*f.sync)()
	return f.File.Sync()
}

// newHookedLog returns a log with 300 entries in four segments.
func newHookedLog(t *testing.T) (s *logStore, read, sync *func()) {
	t.Helper()
	pass := func() {}
	read, sync = &pass, new(func())
	*sync = pass
	s, err := openLog(t.TempDir(), func(path string, size int64) (File, error) {
		f, err := openPreallocated(path, size)
		return hookedFile{f, read, sync}, err
	}, new(diskMonitor))
	if err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= 300; i++ {
		store(t, s, &raft.Log{Index: i, Term: 1, Data: make([]byte, segmentSize/82)})
	}
	return s, read, sync
}

// A leader reads old entries for a lagging follower while a snapshot truncates the log.
func TestEntryIsReadWhileOldOnesAreRemoved(t *testing.T) {
	for _, to := range []uint64{290, 300} {
		synctest.Test(t, func(t *testing.T) {
			s, read, _ := newHookedLog(t)
			defer s.close()
			release := make(chan struct{})
			*read = func() { <-release }
			got, removed := make(chan error, 1), make(chan error, 1)
			go func() { got <- s.GetLog(5, new(raft.Log)) }()
			synctest.Wait()
			go func() { removed <- s.DeleteRange(1, to) }()
			synctest.Wait()
			close(release)
			if err := errors.Join(<-got, <-removed); err != nil {
				t.Errorf("entries up to %d are removed: %v", to, err)
			}
		})
	}
}

// A sync must not block reads, so that a leader can replicate earlier entries while it writes a new entry.
func TestEntryIsReadWhileAnotherIsSynced(t *testing.T) {
	s, _, sync := newHookedLog(t)
	defer s.close()
	syncing, release := make(chan struct{}), make(chan struct{})
	*sync = func() {
		close(syncing)
		<-release
	}
	read, stored := make(chan error, 1), make(chan error, 1)
	go func() { stored <- s.StoreLogs(makeEntries(301, 301, 1)) }()
	<-syncing
	go func() { read <- s.GetLog(300, new(raft.Log)) }()
	select {
	case err := <-read:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(10 * time.Second):
		t.Error("the read waits for the sync")
	}
	close(release)
	if err := <-stored; err != nil {
		t.Error(err)
	}
}

// A crash between the two writes of the vote file leaves the old vote in the second block. Later damage to the first block
// must not restore that vote.
func TestNewestVoteIsKeptInBothBlocks(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, voteFile)
	vote := func(candidate string) (file []byte) {
		s, err := reopenStable(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer s.close()
		if err := s.Set([]byte("LastVoteCand"), []byte(candidate)); err != nil {
			t.Fatal(err)
		}
		file, err = os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return file
	}
	before, after := vote("a.1"), vote("b.2")
	if err := os.WriteFile(path, append(after[:voteBlockSize:voteBlockSize], before[voteBlockSize:]...), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s, err := reopenStable(dir)
		if err != nil {
			t.Fatal(err)
		}
		if candidate, err := s.Get([]byte("LastVoteCand")); string(candidate) != "b.2" {
			t.Errorf("the replica voted for %q, %v, want b.2", candidate, err)
		}
		s.close()
		overwrite(t, path, 9, func(b []byte) { b[0] ^= 1 }, 1)
	}
}
