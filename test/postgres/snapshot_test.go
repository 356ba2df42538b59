//go:build e2e

package postgres

import (
	"context"
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	traders     = 8
	traderRooms = 400 // the others are idle, and keep the traders apart in the copy's order
)

func traderID(i int) wire.RoomID { return wire.RoomID(1 + i*traderRooms/traders) }

// startTrading passes an item around a ring of rooms, each of which commits how often it has had the item. At any one instant, the counts
// therefore fall by at most 1 along the ring, and never rise. It returns the number of trades so far.
func startTrading(t *testing.T, address string) *atomic.Int64 {
	bucket := store.Postgres{DB: openDB(t, address), Prefix: "counter"}
	_, err := store.Check(t.Context(), bucket)
	harness.Check(t, err)
	var writers []*store.Writer
	for i := range traders {
		writer, _, err := store.Open(t.Context(), bucket, traderID(i), 1)
		harness.Check(t, err)
		harness.Check(t, writer.Commit(t.Context(), store.State{Content: []byte("0")}))
		writers = append(writers, writer)
	}
	for id := wire.RoomID(1); id <= traderRooms; id++ {
		_, err := bucket.DB.ExecContext(t.Context(), `INSERT INTO trunkline_files SELECT prefix, $1::text, name, data FROM trunkline_files
			WHERE folder = 'room-1' ON CONFLICT DO NOTHING`, "room-"+id.String())
		harness.Check(t, err)
	}

	var trades atomic.Int64
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for n := 0; t.Context().Err() == nil; n++ {
			if err := writers[n%traders].Commit(context.Background(), store.State{Content: fmt.Append(nil, 1+n/traders)}); err != nil {
				t.Errorf("trade %d: %v", n, err)
				return
			}
			trades.Add(1)
		}
	})
	return &trades
}

func expectOneInstant(t *testing.T, dir string) {
	t.Helper()
	var counts []int
	for i := range traders {
		room, err := store.ReadRoom(t.Context(), store.Dir(filepath.Join(dir, "counter")), traderID(i).String())
		harness.Check(t, err)
		count, err := strconv.Atoi(string(room.Content))
		harness.Check(t, err)
		counts = append(counts, count)
		if i > 0 && (count > counts[i-1] || count < counts[0]-1) {
			t.Fatalf("the counts %v are not from one instant", counts)
		}
	}
}

// pausingOutput collects a command's output, and calls pause once the command has copied its first room.
type pausingOutput struct {
	text  strings.Builder
	pause func()
}

func (o *pausingOutput) Write(data []byte) (int, error) {
	if strings.Contains(string(data), "copying: 1 of") {
		o.pause()
	}
	return o.text.Write(data)
}

// backUpWithPause stops a backup after its first room, for as long as meanwhile runs.
func backUpWithPause(t *testing.T, from, to, parallel string, meanwhile func()) (string, error) {
	cmd := exec.CommandContext(t.Context(), harness.Binary(t), "store", "copy", "--store", from, "--prefix", "counter",
		"--to", to, "--to-prefix", "counter", "--parallel", parallel)
	paused := make(chan struct{})
	output := &pausingOutput{pause: func() {
		_ = cmd.Process.Signal(syscall.SIGSTOP)
		close(paused)
	}}
	cmd.Stdout, cmd.Stderr = output, output
	harness.Check(t, cmd.Start())
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	select {
	case err := <-exited:
		t.Fatalf("the backup has exited early: %v: %s", err, &output.text)
	case <-paused:
	}
	meanwhile()
	harness.Check(t, cmd.Process.Signal(syscall.SIGCONT))
	err := <-exited
	return output.text.String(), err
}

func TestBackupReadsOneSnapshot(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	trades := startTrading(t, server.URL)
	execute(t, server.URL, `CREATE ROLE reader LOGIN PASSWORD 'canary'; GRANT SELECT ON trunkline_files TO reader;
		ALTER ROLE reader SET idle_in_transaction_session_timeout = '100ms'`)
	address, err := url.Parse(server.URL)
	harness.Check(t, err)
	address.User = url.UserPassword("reader", "canary")
	reader, backup := address.String(), t.TempDir()
	trade := func() {
		start, enough := time.Now(), trades.Load()+3*traders
		harness.WaitFor(t, "more trades", func() bool { return trades.Load() > enough && time.Since(start) > 300*time.Millisecond })
	}
	restore := func() (dir, output string) {
		dir = t.TempDir()
		output, err := copyStore(t, backup, dir, "--restore")
		harness.Check(t, err)
		return dir, output
	}

	for _, c := range []struct{ from, parallel string }{{reader, "1"}, {reader, "16"}, {startBouncer(t, server), "64"}} {
		backup = t.TempDir()
		output, err := backUpWithPause(t, c.from, backup, c.parallel, trade)
		if err != nil || strings.Contains(output, "lost or duplicated") || !strings.Contains(output, "is consistent") {
			t.Fatalf("with --parallel %s: %v: %s", c.parallel, err, output)
		}
		expectOneInstant(t, backup)
	}

	trade()
	output, err := backUpWithPause(t, reader, backup, "1", func() {
		execute(t, server.URL, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'reader'`)
	})
	if err == nil || !strings.Contains(output, "snapshot is lost") {
		t.Errorf("without its connection: %v: %s", err, output)
	}
	if _, output := restore(); !strings.Contains(output, "is not consistent") {
		t.Errorf("the restore of a half-updated backup: %s", output)
	}

	_, err = copyStore(t, reader, backup)
	harness.Check(t, err)
	restored, output := restore()
	if strings.Contains(output, "lost or duplicated") {
		t.Errorf("the restore of a repaired backup: %s", output)
	}
	expectOneInstant(t, restored)
}

func TestBackupThroughAPoolerWithoutTransactionsWarns(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	startTrading(t, server.URL)
	address, err := url.Parse(startBouncer(t, server))
	harness.Check(t, err)
	address.Path = "/statements"

	output, err := copyStore(t, address.String(), t.TempDir())
	if err != nil || !strings.Contains(output, "allows no transactions") || !strings.Contains(output, "lost or duplicated") {
		t.Errorf("got %v: %s", err, output)
	}
}

func TestCopyWithinOnePoolNeedsTwoConnectionsForASnapshot(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	bucket := store.Postgres{DB: openDB(t, server.URL), Prefix: "counter"}
	_, err := store.Check(t.Context(), bucket)
	harness.Check(t, err)
	writer, _, err := store.Open(t.Context(), bucket, 1, 1)
	harness.Check(t, err)
	harness.Check(t, writer.Commit(t.Context(), store.State{Content: []byte("saved")}))
	address, err := url.Parse(startBouncer(t, server))
	harness.Check(t, err)

	for pool, want := range map[string]string{"postgres": "is consistent", "single": "(?s)enlarge the pooler's pool.*lost or duplicated"} {
		address.Path, bucket.Prefix = "/"+pool, "backup-"+pool
		output, err := copyStore(t, address.String(), address.String(), "--to-prefix", bucket.Prefix)
		if err != nil || !regexp.MustCompile(want).MatchString(output) {
			t.Fatalf("through the pool %s: %v: %s", pool, err, output)
		}
		if room, err := store.ReadRoom(t.Context(), bucket, "1"); err != nil || string(room.Content) != "saved" {
			t.Errorf("the copy through the pool %s has %q, %v", pool, room.Content, err)
		}
	}
}
