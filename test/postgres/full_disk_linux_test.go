//go:build e2e

package postgres

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Only the table is on the full disk. PostgreSQL exits when it cannot extend its WAL, which is the easier failure to notice.
//
// Proves rule 38.12.
func TestHealthURLNoticesAFullDisk(t *testing.T) {
	t.Parallel()
	for _, language := range []string{"Go", "JavaScript"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			disk := mountSmallDisk(t)
			server := startServer(t)
			info, err := os.Stat(server.DataDir)
			harness.Check(t, err)
			harness.Check(t, os.Chown(disk, int(info.Sys().(*syscall.Stat_t).Uid), -1))
			execute(t, server.URL, fmt.Sprintf("CREATE TABLESPACE small LOCATION '%s'", disk))
			execute(t, server.URL, "ALTER DATABASE postgres SET default_tablespace = small")

			g := &game{t: t, node: harness.NewServe(t).Start(), app: harness.NewApp("counter"), url: server.URL}
			g.startBackend(language)
			awaitStatus := func(want int) {
				t.Helper()
				harness.WaitFor(t, fmt.Sprint("the status ", want), func() bool {
					status, _ := g.node.Get("/rooms/v1/"+g.app.ID+"/health", "")
					return status == want
				})
			}
			awaitStatus(http.StatusOK)

			filler := disk + "/filler"
			if os.WriteFile(filler, make([]byte, 4<<20), 0o600) == nil {
				t.Fatal("the disk is not full")
			}
			bucket := store.Postgres{DB: openDB(t, server.URL), Prefix: "counter"}
			state := make([]byte, 1000)
			rand.Read(state)
			for bucket.Create(t.Context(), "room-1", rand.Text(), state) == nil { // rooms use up the free pages
			}
			if err := bucket.Create(t.Context(), "room-1", "tiny", []byte("x")); err != nil {
				t.Fatalf("not even a tiny row fits, so the test is too easy: %v", err)
			}
			awaitStatus(http.StatusServiceUnavailable)

			harness.Check(t, os.Remove(filler))
			awaitStatus(http.StatusOK)
			server.Crash()
			awaitStatus(http.StatusServiceUnavailable)
			harness.Check(t, server.Restart(harness.Context(t)))
			awaitStatus(http.StatusOK)
		})
	}
}

func mountSmallDisk(t *testing.T) (dir string) {
	dir, err := os.MkdirTemp("", "trunkline-disk-") //nolint:usetesting // PostgreSQL's user cannot enter the test's directory
	harness.Check(t, err)
	t.Cleanup(func() { os.Remove(dir) })
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=2m,mode=700"); err != nil {
		testenv.SkipOrFail(t, "mount tmpfs: %v", err)
	}
	t.Cleanup(func() { harness.Check(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}
