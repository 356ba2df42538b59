package consensus

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type slowFile struct{ File }

func (slowFile) Sync() error {
	time.Sleep(time.Second)
	return nil
}

// Raft stores a new term from two goroutines if a heartbeat and a vote request arrive together.
func TestConcurrentVotesTakeTurnsOnASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := reopenStable(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer s.close()
		s.file = slowFile{s.file}
		var writers sync.WaitGroup
		start := time.Now()
		for range 2 {
			writers.Go(func() {
				if err := s.SetUint64([]byte("term"), 3); err != nil {
					t.Error(err)
				}
			})
		}
		if writers.Wait(); time.Since(start) != 4*time.Second {
			t.Errorf("two votes of two syncs each took %v", time.Since(start))
		}
	})
}
