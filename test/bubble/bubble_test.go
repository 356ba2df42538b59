//go:build linux

package bubble

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// stubborn ignores its context. Each second for ten seconds, it tries everything by which a process can act.
type stubborn struct{ Dir, Addr string }

func (s *stubborn) Run() error { return s.RunOn(harness.ThisProcess) }

func (s *stubborn) RunOn(sys harness.System) error {
	bucket := harness.RemoteBucket{Bucket: store.Dir(s.Dir), From: sys}
	for _, name := range strings.Split("0123456789", "") {
		sys.Emit(harness.Event{Op: name})
		sys.Log().Info("alive")
		_ = bucket.Create(sys.Context(), "folder", name, nil)
		_, _ = sys.Dial(context.Background(), "tcp", s.Addr)
		time.Sleep(time.Second) // the pace of its actions
	}
	return nil
}

func TestKillCutsEventsLogStoreAndNetwork(t *testing.T) {
	Test(t, func(t *testing.T) {
		network, dir := faultnet.InMemory(1, "a", "b"), t.TempDir()
		_, err := network.Host("b").Memory.Listen(":80")
		harness.Check(t, err)
		var events eventlog.Log[harness.Event]
		p := harness.StartRole(t, network.Host("a"), "stubborn", &stubborn{dir, "b:80"}, events.Add)
		time.Sleep(2500 * time.Millisecond) // three rounds
		p.Kill()
		time.Sleep(time.Minute) // all other rounds

		files, err := store.Dir(dir).List(t.Context(), "folder")
		harness.Check(t, err)
		got := []int{len(events.All()), strings.Count(p.Log(), "alive"), len(files), len(network.Host("b").Memory.Streams())}
		if !slices.Equal(got, []int{3, 3, 3, 3}) || harness.ExitStatus(p.Wait()) != -1 {
			t.Errorf("events, lines, files and connections = %v, and the exit is %v; want 3 of each, and a signal", got, p.Wait())
		}
	})
}

func TestKilledNodeWritesNothingToItsNextDisk(t *testing.T) {
	Test(t, func(t *testing.T) {
		n := harness.NewServe(t).Start()
		cluster := n.ClusterStatus().Incarnation
		formerDir, err := os.Readlink(n.DataDir)
		harness.Check(t, err)

		n.Signal(syscall.SIGKILL)
		harness.Check(t, os.WriteFile(filepath.Join(formerDir, "late"), nil, 0o600))
		if _, err := os.Stat(filepath.Join(n.DataDir, "late")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a write after the kill has reached the disk: %v", err)
		}
		if now := n.Start().ClusterStatus().Incarnation; now != cluster {
			t.Errorf("the node was in cluster %v, and has restarted in %v", cluster, now)
		}
	})
}

// errorCounter takes the errors of a test.
type errorCounter struct {
	testing.TB
	errors int
}

func (c *errorCounter) Errorf(string, ...any) { c.errors++ }

func TestGoroutineThatOutlivesItsTestIsReported(t *testing.T) {
	counter := &errorCounter{TB: t}
	func() {
		var id string
		defer func() { checkLeftovers(counter, id, recover()) }()
		synctest.Test(t, func(*testing.T) {
			id = ownBubble()
			go func() { <-make(chan struct{}) }()
		})
	}()
	if counter.errors != 1 {
		t.Errorf("%d goroutines were reported, want 1", counter.errors)
	}
}
