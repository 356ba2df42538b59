package cluster

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const childEnv = "TRUNKLINE_TEST_TABLE_DIR"

// createRoomsUntilKilled runs in a subprocess. It creates rooms until it is killed, and prints the ID and epoch of each acknowledged room.
func createRoomsUntilKilled(dir string) error {
	l, err := Open(Config{DataDir: dir, NodeID: "n1", SnapshotBytes: 64 << 10})
	if err != nil {
		return err
	}
	go func() { _ = l.Run(context.Background()) }()
	ctx := context.Background()
	if err := l.WaitJoined(ctx); err != nil {
		return err
	}
	inst, known := l.Table().BackendByName(app, "a", false, [16]byte{})
	req := placement.RegisterRequest{App: app, BackendName: "a"}
	if known {
		req.Replace, req.ReplaceGen = inst.ID, inst.Gen
	}
	if _, err := l.Register(ctx, req); err != nil {
		return err
	}
	var out sync.Mutex
	var wg sync.WaitGroup
	for range 32 {
		wg.Go(func() {
			for {
				p, err := l.Create(ctx, placement.CreateRequest{App: app})
				if err != nil {
					return
				}
				out.Lock()
				fmt.Printf("%s %d\n", p.Room, p.Epoch)
				out.Unlock()
			}
		})
	}
	wg.Wait()
	return nil
}

// The test kills a node with SIGKILL five times while the node writes its log and snapshots. Every acknowledged room must
// survive with its epoch.
func TestKilledProcessKeepsAcknowledgedRooms(t *testing.T) {
	if dir := os.Getenv(childEnv); dir != "" {
		t.Fatal(createRoomsUntilKilled(dir))
	}
	dir := t.TempDir()
	answered := map[wire.RoomID]wire.Epoch{}
	for round := range 5 {
		cmd := exec.Command(os.Args[0], "-test.run=^TestKilledProcessKeepsAcknowledgedRooms$")
		cmd.Env = append(os.Environ(), childEnv+"="+dir)
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(out)
		for n := 0; lines.Scan(); n++ {
			if n == 700 {
				if err := cmd.Process.Kill(); err != nil {
					t.Fatal(err)
				}
			}
			text, number, ok := strings.Cut(lines.Text(), " ")
			room, err := wire.ParseRoomID(text)
			var epoch wire.Epoch
			if _, serr := fmt.Sscan(number, &epoch); !ok || err != nil || serr != nil {
				continue // skip truncated lines and the test runner's output
			}
			answered[room] = epoch
		}
		_ = cmd.Wait() // always fails, because the child was killed
		l := startNode(t, Config{DataDir: dir})
		for room, epoch := range answered {
			if row, ok := l.Table().Lookup(app, room); !ok || row.Epoch != epoch {
				t.Fatalf("round %d: room %s was answered with epoch %d and is %+v, %v", round, room, epoch, row, ok)
			}
		}
		l.mustStop()
	}
	if len(answered) < 3000 {
		t.Fatalf("only %d creates were answered: the test shows little", len(answered))
	}
	t.Logf("%d answered creates, none lost", len(answered))
}
