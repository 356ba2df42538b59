//go:build e2e

package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/sdk/store/buckettest"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// unprepared is what pgx needs behind a PgBouncer that does not track prepared statements. pg ignores it.
const unprepared = "&default_query_exec_mode=exec"

func TestMain(m *testing.M) { harness.Main(m, new(counterBackend), new(scanBackend)) }

func startServer(t *testing.T) *pgtest.Server {
	testenv.NeedTools(t, "node")
	if _, err := os.Stat("node_modules/pg"); err != nil {
		testenv.SkipOrFail(t, "the package pg is missing; run make npm")
	}
	server, err := pgtest.Start(harness.Context(t))
	checkStarted(t, err)
	t.Cleanup(server.Close)
	return server
}

func startBouncer(t *testing.T, server *pgtest.Server) (url string) {
	url, err := server.StartBouncer(harness.Context(t))
	checkStarted(t, err)
	return url
}

func checkStarted(t *testing.T, err error) {
	t.Helper()
	if errors.Is(err, exec.ErrNotFound) {
		testenv.SkipOrFail(t, "%v", err)
	}
	harness.Check(t, err)
}

func openDB(t *testing.T, url string) *sql.DB {
	db, err := sql.Open("pgx", url)
	harness.Check(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func execute(t *testing.T, url, statements string) {
	t.Helper()
	_, err := openDB(t, url).ExecContext(harness.Context(t), statements)
	harness.Check(t, err)
}

// location says where a bucket is. An empty table is the default.
type location struct{ url, prefix, table string }

// driver runs an action of bucket.mjs with one SDK.
type driver func(ctx context.Context, action string, at location) error

var drivers = map[string]driver{"Go": runInGo, "JavaScript": runInJavaScript}

func runInJavaScript(ctx context.Context, action string, at location) error {
	cmd := exec.CommandContext(ctx, "node", "bucket.mjs", action, at.prefix, at.table)
	cmd.Env = append(os.Environ(), "DATABASE_URL="+at.url)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

func runInGo(ctx context.Context, action string, at location) error {
	if run := commitActions[action]; run != nil {
		return run(ctx, at)
	}
	db, err := sql.Open("pgx", at.url)
	if err != nil {
		return err
	}
	defer db.Close()
	bucket := store.Postgres{DB: db, Prefix: at.prefix, Table: at.table}
	if action == "rules" {
		return buckettest.TestBucket(ctx, bucket, bucket)
	}
	if action == "switchover" {
		return switchOver(ctx, bucket)
	}
	if action == "read" {
		_, err := bucket.List(ctx, "room-1")
		return err
	}
	if action == "inspect" {
		room, err := store.ReadRoom(ctx, bucket, "Lobby")
		if err == nil && string(room.Content) != "hi" {
			return fmt.Errorf("got the room %+v", room)
		}
		return err
	}
	_, err = store.Check(ctx, bucket)
	return err
}

// forBothSDKs runs a subtest for each SDK.
func forBothSDKs(t *testing.T, name string, test func(*testing.T, driver)) {
	for sdk, run := range drivers {
		t.Run(name+" in "+sdk, func(t *testing.T) { test(t, run) })
	}
}
