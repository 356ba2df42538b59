//go:build e2e

package postgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
	"github.com/trunkline-edge/trunkline/wire"
)

const columns = "(prefix text, folder text, name text, data bytea NOT NULL, PRIMARY KEY (prefix, folder, name))"

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

// Rule 25.6: Every bucket keeps the same rules.
func TestBucketsKeepTheRules(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	execute(t, server.URL, "CREATE SCHEMA games")
	for name, at := range map[string]location{
		"directly":          {server.URL, "", ""},
		"through PgBouncer": {startBouncer(t, server) + unprepared, `é/%_'"\ $1 {table}`, "games.user"},
		"when serializable": {server.URL + "&options=-cdefault_transaction_isolation%3Dserializable", strings.Repeat("p", 1024), "order"},
	} {
		forBothSDKs(t, name, func(t *testing.T, run driver) { harness.Check(t, run(t.Context(), "rules", at)) })
	}
	for _, table := range []string{"calls", "deleted"} {
		forBothSDKs(t, "in the table "+table, func(t *testing.T, run driver) {
			harness.Check(t, run(t.Context(), "check", location{server.URL, "", table}))
		})
	}
	t.Run("with positional parameters", func(t *testing.T) {
		harness.Check(t, runInJavaScript(t.Context(), "positional", location{url: server.URL, prefix: "positional"}))
	})
}

// Rule 25.5: A backend refuses a standby, an unlogged table and asynchronous commits. An existing row counts only once
// synchronous standbys have it.
func TestStartCheck(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	execute(t, server.URL, "CREATE ROLE guest; CREATE UNLOGGED TABLE unlogged "+columns+"; CREATE TABLE granted "+columns+
		"; GRANT SELECT, INSERT, DELETE ON granted TO guest; REVOKE CREATE ON SCHEMA public FROM PUBLIC"+
		"; CREATE TABLE keyless (LIKE granted)")
	guest := server.URL + "&options=-crole%3Dguest"
	refuses := func(what string, at location, want string) {
		forBothSDKs(t, "refuses "+what, func(t *testing.T, run driver) {
			err := run(t.Context(), "check", at)
			if expectError(t, err, want); strings.Contains(fmt.Sprint(err), "canary-secret") {
				t.Error("the error has the password")
			}
		})
	}
	refuses("an unlogged table", location{url: server.URL, table: "unlogged"}, `ALTER TABLE "unlogged" SET LOGGED`)
	refuses("a table without a key", location{url: server.URL, table: "keyless"}, "no unique or exclusion constraint")
	refuses("asynchronous commits", location{url: server.URL + "&options=-csynchronous_commit%3Doff"}, "SET synchronous_commit = on")
	refuses("a table that it may not create", location{url: guest}, `let its owner run CREATE TABLE IF NOT EXISTS "trunkline_files" `+columns)
	refuses("a wrong password", location{url: strings.Replace(server.URL, "@", "canary-secret@", 1)}, "check the address and the credentials")
	execute(t, server.URL, "CREATE VIEW seen AS SELECT * FROM granted")
	forBothSDKs(t, "accepts a view, which has no xmax", func(t *testing.T, run driver) {
		harness.Check(t, run(t.Context(), "check", location{server.URL, t.Name(), "seen"}))
	})
	forBothSDKs(t, "accepts a table of another owner", func(t *testing.T, run driver) {
		harness.Check(t, run(t.Context(), "check", location{url: guest, table: "granted"}))
	})
	refuses("a new store whose prefix ends with CR", location{server.URL, "chess\r", "granted"}, "the invisible character U+000D")
	forBothSDKs(t, "accepts such a store if it exists", func(t *testing.T, run driver) {
		at := location{server.URL, t.Name() + "\r", "granted"}
		harness.Check(t, store.Postgres{DB: openDB(t, at.url), Prefix: at.prefix, Table: at.table}.Create(t.Context(), "room-1", "a", nil))
		harness.Check(t, run(t.Context(), "check", at))
	})
	forBothSDKs(t, "loses the race for the table", func(t *testing.T, run driver) { raceForTable(t, server, run) })

	becomeStandby(t, server)
	refuses("a standby", location{url: server.URL, table: "granted"}, "connect to the primary")
}

// Proves rule developers.1.
func TestReadRoomOnlyReads(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	forBothSDKs(t, "creates no table", func(t *testing.T, run driver) {
		expectError(t, run(t.Context(), "inspect", location{url: server.URL}), `"trunkline_files" does not exist`)
	})
	for id, prefix := range []string{"chess", "go"} {
		bucket := store.Postgres{DB: openDB(t, server.URL), Prefix: prefix}
		harness.Check(t, bucket.Prepare(t.Context()))
		writer, _, err := store.Open(t.Context(), bucket, wire.RoomID(id), 1)
		harness.Check(t, err)
		harness.Check(t, writer.Commit(t.Context(), store.State{Name: "Lobby", Content: []byte("hi")}))
	}
	execute(t, server.URL, "CREATE ROLE reader; GRANT SELECT ON trunkline_files TO reader")
	forBothSDKs(t, "needs only SELECT", func(t *testing.T, run driver) {
		harness.Check(t, run(t.Context(), "inspect", location{url: server.URL + "&options=-crole%3Dreader", prefix: "chess"}))
	})
}

// raceForTable commits a new table while the backend's own CREATE TABLE waits for that transaction.
func raceForTable(t *testing.T, server *pgtest.Server, run driver) {
	db := openDB(t, server.URL)
	rival, err := db.Begin()
	harness.Check(t, err)
	defer rival.Rollback()
	_, err = rival.Exec("CREATE TABLE raced " + columns)
	harness.Check(t, err)
	checked := make(chan error, 1)
	go func() { checked <- run(t.Context(), "check", location{url: server.URL, table: "raced"}) }()
	waitForEvent(t, server, "transactionid", 1)
	harness.Check(t, rival.Commit())
	harness.Check(t, <-checked)
	execute(t, server.URL, "DROP TABLE raced")
}

// waitForEvent waits until a number of the server's sessions have a wait_event.
func waitForEvent(t *testing.T, server *pgtest.Server, event string, sessions int) {
	db := openDB(t, server.URL)
	harness.WaitFor(t, "a session to wait for "+event, func() bool {
		var waiting int
		harness.Check(t, db.QueryRow("SELECT count(*) FROM pg_stat_activity WHERE wait_event = $1", event).Scan(&waiting))
		return waiting == sessions
	})
}

// Proves rule 25.5.
func TestOneDatabase(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	harness.Check(t, runInGo(t.Context(), "check", location{url: server.URL}))
	t.Run("prefixes are separate", func(t *testing.T) { separatePrefixes(t, server) })
	t.Run("200 rooms share a pool without a limit", func(t *testing.T) { commitManyRooms(t, server) })
	t.Run("prepared statements behind PgBouncer get a hint", func(t *testing.T) { prepareBehindBouncer(t, server) })

	// From here on, each commit waits for a standby that never comes.
	harness.Check(t, server.Restart(harness.Context(t), "synchronous_standby_names=absent"))
	forBothSDKs(t, "an existing file counts only when the standby has it", func(t *testing.T, run driver) {
		ctx, cancel := context.WithCancel(t.Context())
		checked := make(chan error, 1)
		go func() { checked <- run(ctx, "check", location{url: server.URL}) }() // its only write is a Create of store/id, which exists
		waitForEvent(t, server, "SyncRep", 1)
		cancel()
		if <-checked == nil {
			t.Error("the check passed")
		}
		execute(t, server.URL, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
		waitForEvent(t, server, "SyncRep", 0)
	})

	quiet := server.URL + "&options=-cclient_min_messages%3Derror"
	for what, prefix := range map[string]func(*testing.T) string{"a new file": (*testing.T).Name, "an existing file": func(*testing.T) string { return "" }} {
		forBothSDKs(t, "a canceled wait for the standby fails "+what, func(t *testing.T, run driver) {
			checked := make(chan error, 1)
			go func() { checked <- run(t.Context(), "check", location{url: quiet, prefix: prefix(t)}) }()
			waitForEvent(t, server, "SyncRep", 1)
			execute(t, server.URL, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
			expectError(t, <-checked, "was canceled while it waited for a standby")
		})
	}
}

func separatePrefixes(t *testing.T, server *pgtest.Server) {
	db := openDB(t, server.URL)
	for _, prefix := range []string{"ab", "a", "A", "a/", "a ", "a%", "a_"} {
		bucket := store.Postgres{DB: db, Prefix: prefix}
		if _, err := bucket.Read(t.Context(), "room-1", "a"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the prefix %q has a file of another prefix (error %v)", prefix, err)
		}
		harness.Check(t, bucket.Create(t.Context(), "room-1", "a", nil))
	}
}

// commitManyRooms has twice as many rooms as the server allows connections.
func commitManyRooms(t *testing.T, server *pgtest.Server) {
	bucket := store.Checked{Bucket: store.Postgres{DB: openDB(t, server.URL), Prefix: "many"}}
	var rooms errgroup.Group
	ctx := harness.Context(t)
	for room := range wire.RoomID(200) {
		rooms.Go(func() error {
			writer, _, err := store.Open(ctx, bucket, room, 1)
			if err != nil {
				return err
			}
			return writer.Commit(ctx, store.State{Content: []byte("content")})
		})
	}
	harness.Check(t, rooms.Wait())
}

// prepareBehindBouncer lets two clients prepare the same statement on PgBouncer's only connection to the server.
func prepareBehindBouncer(t *testing.T, server *pgtest.Server) {
	at := location{url: startBouncer(t, server)}
	err := errors.Join(runInGo(t.Context(), "check", at), runInGo(t.Context(), "check", at))
	if err != nil { // a newer PgBouncer tracks prepared statements
		expectError(t, err, "add default_query_exec_mode=exec")
	}
	t.Logf("without the option: %v", err)
}
