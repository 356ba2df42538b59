//go:build e2e

package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// commitActions are the twins of the actions in commits.mjs.
var commitActions = map[string]func(context.Context, location) error{
	"count": countStatements, "fenced": commitFenced, "crowd": commitCrowd, "abandon": abandonCreates, "overtaken": openOvertaken,
}

// statementCounter is a tracer of pgx.
type statementCounter struct{ atomic.Int64 }

func (c *statementCounter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func (c *statementCounter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	c.Add(1)
	return ctx
}

// withBucket calls use with a bucket that has two connections.
func withBucket(at location, use func(store.Postgres, *statementCounter) error) error {
	config, err := pgx.ParseConfig(at.url)
	if err != nil {
		return err
	}
	statements := new(statementCounter)
	config.Tracer = statements
	db := stdlib.OpenDB(*config)
	defer db.Close()
	db.SetMaxOpenConns(2)
	return use(store.Postgres{DB: db, Prefix: at.prefix, Table: at.table}, statements)
}

// createCounter wraps a bucket by embedding it.
type createCounter struct {
	store.Postgres
	creates int
}

func (c *createCounter) Create(ctx context.Context, folder, name string, data []byte) error {
	c.creates++
	return c.Postgres.Create(ctx, folder, name, data)
}

func countStatements(ctx context.Context, at location) error {
	return withBucket(at, func(bucket store.Postgres, statements *statementCounter) error {
		wrapper := &createCounter{Postgres: bucket}
		var counts []int64
		for room, b := range []store.Bucket{bucket, wrapper} {
			writer, _, err := store.Open(ctx, store.Checked{Bucket: b}, wire.RoomID(room), 1)
			if err != nil {
				return err
			}
			if err := writer.Commit(ctx, store.State{}); err != nil { // the first commit also writes the marker
				return err
			}
			statements.Store(0)
			if err := writer.Commit(ctx, store.State{Content: []byte("content")}); err != nil {
				return err
			}
			counts = append(counts, statements.Load())
		}
		if counts[0] != 1 || counts[1] != 2 || wrapper.creates != 4 {
			return fmt.Errorf("the commits took %v statements, and the wrapper saw %d creates; want [1 2] and 4", counts, wrapper.creates)
		}
		return nil
	})
}

func commitFenced(ctx context.Context, at location) error {
	return withBucket(at, func(bucket store.Postgres, _ *statementCounter) error {
		writer, _, err := store.Open(ctx, bucket, 1, 1)
		if err != nil {
			return err
		}
		if err := writer.Commit(ctx, store.State{Content: []byte("held")}); !errors.Is(err, store.ErrFenced) {
			return fmt.Errorf("the commit returned %v, want ErrFenced", err)
		}
		return nil
	})
}

// heldEpoch has the bytes of "held".
const heldEpoch = 0x68656c64

func openOvertaken(ctx context.Context, at location) error {
	return withBucket(at, func(bucket store.Postgres, _ *statementCounter) error {
		if _, _, err := store.Open(ctx, store.Checked{Bucket: bucket}, 1, heldEpoch); !errors.Is(err, store.ErrFenced) {
			return fmt.Errorf("the open returned %v, want ErrFenced", err)
		}
		return nil
	})
}

// These rooms of the crowd differ from the others. commits.mjs has the same numbers.
const crowdSize, rejectedRoom, heldRoom, fencedRoom, mediumRoom, largeRoom = 300, 50, 150, 160, 170, 180

func crowdContent(room int) string {
	switch room {
	case rejectedRoom:
		return "rejected"
	case heldRoom:
		return "held"
	case mediumRoom:
		return strings.Repeat("m", 100<<10)
	case largeRoom:
		return strings.Repeat("l", 2<<20)
	}
	return fmt.Sprint("content ", room)
}

// inAllRooms runs a step for each room of the crowd at once.
func inAllRooms(step func(room int) error) error {
	errs := make([]error, crowdSize)
	var rooms sync.WaitGroup
	for room := range crowdSize {
		rooms.Go(func() { errs[room] = step(room) })
	}
	rooms.Wait()
	return errors.Join(errs...)
}

// commitCrowd opens, commits and reopens many rooms. It creates the file test/done once all commits but the held one have ended.
func commitCrowd(ctx context.Context, at location) error {
	return withBucket(at, func(bucket store.Postgres, statements *statementCounter) error {
		checked := store.Checked{Bucket: bucket}
		var writers [crowdSize]*store.Writer
		err := inAllRooms(func(room int) (err error) {
			writers[room], _, err = store.Open(ctx, checked, wire.RoomID(room), 1)
			return err
		})
		_, _, first := store.Open(ctx, checked, fencedRoom, 2)
		_, _, second := store.Open(ctx, checked, fencedRoom, 2) // this frees the writer's next number
		if err := errors.Join(err, first, second); err != nil {
			return err
		}
		statements.Store(0)
		var results [crowdSize]error
		var ended atomic.Int64
		err = inAllRooms(func(room int) error {
			results[room] = writers[room].Commit(ctx, store.State{Content: []byte(crowdContent(room))})
			if ended.Add(1) == crowdSize-1 {
				return bucket.Create(ctx, "test", "done", nil)
			}
			return nil
		})
		if n := statements.Load(); n > crowdSize/2 {
			return fmt.Errorf("the commits took %d statements", n)
		}
		return errors.Join(err, inAllRooms(func(room int) error { return checkCrowdRoom(ctx, checked, room, results[room]) }))
	})
}

func checkCrowdRoom(ctx context.Context, bucket store.Bucket, room int, result error) error {
	want, isRight := crowdContent(room), result == nil
	switch room {
	case rejectedRoom:
		want, isRight = "", strings.Contains(fmt.Sprint(result), "the test rejects")
	case fencedRoom:
		want, isRight = "", errors.Is(result, store.ErrFenced)
	}
	_, state, err := store.Open(ctx, bucket, wire.RoomID(room), 3)
	if err != nil || !isRight || string(state.Content) != want {
		return fmt.Errorf("room %d has %.20q after a commit that returned %v (error %v)", room, state.Content, result, err)
	}
	return nil
}

// commitSetup has the grants of the manual. Its first trigger runs after a statement has taken its snapshot, and before the insert. The
// second adds a file when the file "watched" is committed.
const commitSetup = `CREATE TABLE trunkline_files ` + columns + `;
	CREATE ROLE backend; GRANT SELECT, INSERT, DELETE ON trunkline_files TO backend;
	CREATE FUNCTION disturb() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF position('rejected' IN NEW.data) > 0 THEN RAISE 'the test rejects this row'; END IF;
		IF position('held' IN NEW.data) > 0 THEN PERFORM pg_advisory_xact_lock(1); END IF;
		RETURN NEW;
	END $$;
	CREATE TRIGGER disturb BEFORE INSERT ON trunkline_files FOR EACH ROW EXECUTE FUNCTION disturb();
	CREATE FUNCTION witness() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		INSERT INTO trunkline_files VALUES (NEW.prefix, NEW.folder, 'committed', '');
		RETURN NULL;
	END $$;
	CREATE CONSTRAINT TRIGGER witness AFTER INSERT ON trunkline_files INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.name = 'watched')
		EXECUTE FUNCTION witness();
	ALTER ROLE postgres SET role = backend`

// hold makes the inserts of the content "held" wait until release is called.
func hold(t *testing.T, db *sql.DB) (release func()) {
	holder, err := db.Begin()
	harness.Check(t, err)
	t.Cleanup(func() { holder.Rollback() })
	_, err = holder.Exec("SELECT pg_advisory_xact_lock(1)")
	harness.Check(t, err)
	return func() { harness.Check(t, holder.Rollback()) }
}

// Rule 25.20: A commit to PostgreSQL is one statement, which notices an opener that overtakes it. Rooms share statements, but not
// their faults.
func TestCommitsInOneStatement(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	execute(t, server.URL, commitSetup)
	db := openDB(t, server.URL)
	bouncer := startBouncer(t, server) + unprepared
	for way, url := range map[string]string{
		"directly":          server.URL,
		"through PgBouncer": bouncer,
		"when serializable": server.URL + "&options=-cdefault_transaction_isolation%3Dserializable",
	} {
		forBothSDKs(t, "takes one statement "+way, func(t *testing.T, run driver) {
			harness.Check(t, run(t.Context(), "count", location{url: url, prefix: t.Name()}))
		})
		forBothSDKs(t, "is fenced in the middle "+way, func(t *testing.T, run driver) { overtake(t, run, "fenced", db, url, false) })
		forBothSDKs(t, "is fenced with its seal replaced "+way, func(t *testing.T, run driver) { overtake(t, run, "fenced", db, url, true) })
		forBothSDKs(t, "follows no overtaken seal "+way, func(t *testing.T, run driver) { overtake(t, run, "overtaken", db, url, false) })
		t.Run("follows an open of two round trips "+way, func(t *testing.T) {
			harness.Check(t, runInJavaScript(t.Context(), "opens", location{url: url, prefix: t.Name()}))
		})
	}
	forBothSDKs(t, "spares the other rooms", func(t *testing.T, run driver) {
		release := hold(t, db)
		result := make(chan error, 1)
		go func() { result <- run(t.Context(), "crowd", location{url: bouncer, prefix: t.Name()}) }()
		harness.WaitFor(t, "the commits of the other rooms", func() bool {
			_, err := store.Postgres{DB: db, Prefix: t.Name()}.Read(t.Context(), "test", "done")
			return err == nil || len(result) > 0
		})
		release()
		harness.Check(t, <-result)
	})
}

// overtake opens a room twice while an action's write waits between its snapshot and its insert. The write's number is then free again,
// and its snapshot shows neither opener.
func overtake(t *testing.T, run driver, action string, db *sql.DB, url string, replacesSeal bool) {
	release := hold(t, db)
	result := make(chan error, 1)
	go func() { result <- run(t.Context(), action, location{url: url, prefix: t.Name()}) }()
	harness.WaitFor(t, "the write to wait", func() (waits bool) {
		harness.Check(t, db.QueryRow("SELECT count(*) > 0 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted").Scan(&waits))
		return waits || len(result) > 0
	})
	bucket := store.Postgres{DB: db, Prefix: t.Name()}
	for range 2 {
		_, _, err := store.Open(t.Context(), bucket, 1, heldEpoch+1)
		harness.Check(t, err)
	}
	if replacesSeal { // as an even earlier writer could
		harness.Check(t, bucket.Create(t.Context(), "room-1", "0000000000000001", []byte("stale")))
	}
	release()
	harness.Check(t, <-result)
}

// abandonCreates lets several creates time out, each of another file, so that none waits for the lock of an earlier one.
func abandonCreates(ctx context.Context, at location) error {
	db, err := sql.Open("pgx", at.url)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { db.Close() })
	for i := range 4 {
		ctx, cancel := context.WithTimeout(ctx, 150*time.Millisecond)
		err := store.Postgres{DB: db, Prefix: at.prefix}.Create(ctx, "room-1", fmt.Sprint("file-", i), nil)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			return fmt.Errorf("a create returned %v instead of waiting for the standby", err)
		}
	}
	return nil
}

// A server does not notice that a client has disconnected while its commit waits for a standby.
func TestAbandonedWritesFreeTheirServerConnections(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	execute(t, server.URL, "CREATE TABLE trunkline_files "+columns)
	harness.Check(t, server.Restart(harness.Context(t), "synchronous_standby_names=gone"))
	db := openDB(t, server.URL)
	for way, url := range map[string]string{"directly": server.URL, "through PgBouncer": startBouncer(t, server) + unprepared} {
		forBothSDKs(t, way, func(t *testing.T, run driver) {
			harness.Check(t, run(t.Context(), "abandon", location{url: url, prefix: t.Name()}))
			harness.WaitFor(t, "the abandoned commits to stop waiting", func() (done bool) {
				harness.Check(t, db.QueryRow("SELECT count(*) = 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'").Scan(&done))
				return done
			})
		})
	}
}

// The trigger rejects a write that could wait forever for a lock, and records rows whose order could cause a deadlock.
func TestWritesHaveALockTimeoutAndAnOrder(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	execute(t, server.URL, `CREATE TABLE trunkline_files `+columns+`;
		CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_setting('lock_timeout') = '0' THEN RAISE 'no lock timeout'; END IF;
			IF NEW.folder COLLATE "C" < current_setting('test.folder', true) THEN INSERT INTO unsorted DEFAULT VALUES; END IF;
			PERFORM set_config('test.folder', NEW.folder, true);
			IF position('rejected' IN NEW.data) > 0 THEN RAISE 'the test rejects this row'; END IF;
			RETURN NEW;
		END $$;
		CREATE TABLE unsorted ();
		CREATE TRIGGER watch BEFORE INSERT ON trunkline_files FOR EACH ROW WHEN (NEW.folder <> 'flush') EXECUTE FUNCTION watch()`)
	forBothSDKs(t, "of a crowd", func(t *testing.T, run driver) {
		harness.Check(t, run(t.Context(), "crowd", location{url: server.URL, prefix: t.Name()}))
		var unsorted int
		harness.Check(t, openDB(t, server.URL).QueryRow("SELECT count(*) FROM unsorted").Scan(&unsorted))
		if unsorted > 0 {
			t.Errorf("%d rows were inserted out of order", unsorted)
		}
	})
}
