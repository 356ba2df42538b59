//go:build e2e

package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// stalePool is the number of connections that switchOver leaves on the former primary. bucket.mjs has the same.
const stalePool = 5

// switchOver calls each method with a pool whose connections have all become read-only, while new ones can write. Their temporary table
// hides the real one, so they have stale data, as a former primary does. bucket.mjs has the same steps.
func switchOver(ctx context.Context, bucket store.Postgres) error {
	if err := errors.Join(bucket.Prepare(ctx), bucket.Create(ctx, "room-1", "a", []byte("new"))); err != nil {
		return err
	}
	for _, step := range []struct {
		call func() (any, error)
		want string
	}{
		{func() (any, error) { data, err := bucket.Read(ctx, "room-1", "a"); return string(data), err }, "new"},
		{func() (any, error) { return bucket.List(ctx, "room-1") }, "[a]"},
		{func() (any, error) { return bucket.Folders(ctx) }, "[room-1]"},
		{func() (any, error) { return "", bucket.Prepare(ctx) }, ""},
	} {
		if err := demotePool(ctx, bucket, "CREATE TEMP TABLE trunkline_files "+columns+";"); err != nil {
			return err
		}
		if got, err := step.call(); err != nil || fmt.Sprint(got) != step.want {
			return fmt.Errorf("got %v, want %s: %w", got, step.want, err)
		}
	}
	return errors.Join(
		demotePool(ctx, bucket, ""), bucket.Create(ctx, "room-1", "b", nil),
		demotePool(ctx, bucket, ""), bucket.Delete(ctx, "room-1", "b"))
}

// demotePool replaces the pool's connections with read-only ones, each of which has run the statements of setup.
func demotePool(ctx context.Context, bucket store.Postgres, setup string) error {
	bucket.DB.SetMaxIdleConns(0)
	bucket.DB.SetMaxIdleConns(stalePool)
	for range stalePool {
		conn, err := bucket.DB.Conn(ctx)
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, err := conn.ExecContext(ctx, setup+"SET default_transaction_read_only = on"); err != nil {
			return err
		}
	}
	return nil
}

// Rule 25.15: A backend accepts no answer from a read-only PostgreSQL, and leaves it for the new primary.
func TestSwitchover(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	server := startServer(t)
	forBothSDKs(t, "leaves a former primary", func(t *testing.T, run driver) {
		harness.Check(t, run(t.Context(), "switchover", location{url: server.URL, prefix: t.Name()}))
	})

	bucket := store.Postgres{DB: openDB(t, server.URL), Prefix: "chess"}
	writer, _, err := store.Open(t.Context(), bucket, 1, 1)
	harness.Check(t, err)
	harness.Check(t, writer.Commit(t.Context(), store.State{Name: "Lobby", Content: []byte("hi")}))
	becomeStandby(t, server)
	for way, url := range map[string]string{"directly": server.URL, "through PgBouncer": startBouncer(t, server) + unprepared} {
		at := location{url: url, prefix: "chess"}
		forBothSDKs(t, "reads nothing from a standby "+way, func(t *testing.T, run driver) {
			expectError(t, run(t.Context(), "read", at), "connect to the primary")
		})
		forBothSDKs(t, "lets a tool read a standby "+way, func(t *testing.T, run driver) {
			harness.Check(t, run(t.Context(), "inspect", at))
		})
	}
}

func becomeStandby(t *testing.T, server *pgtest.Server) {
	harness.Check(t, os.WriteFile(filepath.Join(server.DataDir, "standby.signal"), nil, 0o644))
	harness.Check(t, server.Restart(harness.Context(t)))
}
