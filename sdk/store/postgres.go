package store

import (
	"cmp"
	"context"
	"crypto/x509"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

// Postgres is a [Bucket] that keeps each file in a row of a PostgreSQL table, as sdk/js/backend/store/postgres.js does. The program brings
// the driver. Use github.com/jackc/pgx/v5/stdlib, without a wrapper: with any other, a commit counts as successful if an operator cancels
// its wait for a synchronous standby.
//
// Calls that wait for a connection share one statement, so many rooms need only a small pool.
//
// If their context has no deadline, the methods queue for a connection, and give up once no statement has succeeded for 10 seconds. Their
// own statement then has 10 seconds. They close a connection to a server that is read-only, such as a former primary, and try another one.
// Only [ListRooms] and [ReadRoom] accept the answers of such a server.
type Postgres struct {
	// DB connects to the primary server. Open it with [OpenPostgres], which follows a failover between several hosts.
	// Unless SetMaxOpenConns has given it a limit, its buckets run 10 statements at a time.
	// Set SetMaxIdleConns to the pool's size. For a distant server, save a round trip by having pgx's stdlib.OptionShouldPing ping only
	// connections that have been idle for 5 seconds.
	DB *sql.DB
	// Prefix separates the stores that share a table, such as "chess". It is optional, and has at most 1,024 bytes.
	Prefix string
	// Table is the table's name in lower case, optionally after a schema and a dot. The default is "trunkline_files".
	Table string
}

const (
	defaultTable      = "trunkline_files"
	defaultStatements = 10
	maxPrefix         = 1024
	// maxSerializationFailures limits the retries of a statement that fails to serialize, as it can at isolation above READ COMMITTED.
	maxSerializationFailures = 100
	// If a statement has run for at least silentAfter when its context ends, the pool's idle connections are closed as dead. This time is
	// below the one after which a backend gives up a check of its store.
	silentAfter = 5 * time.Second
	// discardTimeout limits discardIdle's wait for each idle connection, because a driver may ping a connection before it hands it out.
	discardTimeout = 10 * time.Millisecond
)

// These SQL statements create the table, check that it is durable, read a file, list files and folders, and wait for standbys. In them,
// {table} stands for the quoted name of the table.
const (
	columnsSQL     = `(prefix text, folder text, name text, data bytea NOT NULL, PRIMARY KEY (prefix, folder, name))`
	createTableSQL = `CREATE TABLE IF NOT EXISTS {table} ` + columnsSQL
	inspectSQL     = `SELECT CASE
		WHEN current_setting('synchronous_commit') = 'off' THEN 'asynchronous'
		WHEN to_regclass('{table}') IS NULL THEN 'missing'
		WHEN (SELECT relpersistence FROM pg_class WHERE oid = to_regclass('{table}')) <> 'p' THEN 'unlogged'
		ELSE 'ready' END`
	readSQL    = `SELECT data FROM {table} WHERE prefix = $1 AND folder = $2 AND name = $3`
	listSQL    = `SELECT name FROM {table} WHERE prefix = $1 AND folder = $2`
	foldersSQL = `SELECT DISTINCT folder FROM {table} WHERE prefix = $1`
	// flushSQL inserts a dummy row and deletes it again. That changes nothing, but it is a write, so its commit waits until synchronous
	// standbys have all earlier commits.
	flushSQL = `DO $$ BEGIN
		PERFORM ` + showWarningsSQL + `;
		INSERT INTO {table} (prefix, folder, name, data) VALUES ('', 'flush', txid_current()::text, '');
		DELETE FROM {table} WHERE prefix = '' AND folder = 'flush' AND name = txid_current()::text;
		END $$`
	// onPrimarySQL is appended to a SELECT to make it fail in a read-only transaction, and so on any standby, whose stale answer could make
	// a backend rewind a room. It adds no row and needs no privilege. It is no separate statement, which behind PgBouncer could reach
	// another server.
	onPrimarySQL = ` UNION ALL SELECT NULL WHERE set_config('transaction_read_only', 'off', true) = 'on'`
)

var errReadOnly = errors.New("the server is a standby or read-only, so its data may be stale; connect to the primary")

var tablePattern = regexp.MustCompile(`^([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,62}$`)

// Prepare validates p, creates the table if it is missing, and refuses a database that could lose or hide a commit: one that is read-only,
// has synchronous_commit off, or has an unlogged table. A new table grants nothing to other roles, and an existing one is closed to
// public roles, such as Supabase's anon. [Check] calls it.
func (p Postgres) Prepare(ctx context.Context) error {
	if err := p.validate(); err != nil {
		return err
	}

	state, err := p.inspect(ctx)
	var createErr error
	if state == "missing" {
		// Create the table, and inspect the database again even after an error. The statement fails if another backend has just created
		// the table.
		_, createErr = p.query(ctx, createPrivatelySQL)
		state, err = p.inspect(ctx)
	}

	switch state {
	case "asynchronous":
		return errors.New("synchronous_commit is off, so a crash would lose commits; run ALTER ROLE ... SET synchronous_commit = on for this backend's role")
	case "missing":
		return fmt.Errorf("create the table: %w; let its owner run %s, and grant SELECT, INSERT and DELETE on it",
			cmp.Or(createErr, fs.ErrNotExist), p.expand(createTableSQL))
	case "unlogged":
		return errors.New(p.expand("the table is unlogged, so a crash would empty it; run ALTER TABLE {table} SET LOGGED"))
	case "ready":
		return p.closeToPublic(ctx)
	}
	return err
}

func (p Postgres) inspect(ctx context.Context) (state string, err error) {
	rows, err := p.query(ctx, inspectSQL+onPrimarySQL)
	if errors.Is(err, errReadOnly) {
		return "", err
	} else if len(rows) == 0 {
		return "", fmt.Errorf("query the database: %w; %s", err, adviceFor(err))
	}
	return string(rows[0]), nil
}

// adviceFor returns the likely fix for the error of a database that cannot be queried: add its CA certificate, use a host name that its
// certificate has, or else check that it runs and that the address and credentials are right.
func adviceFor(err error) string {
	if _, untrusted := errors.AsType[x509.UnknownAuthorityError](err); untrusted {
		return "the database's certificate is not trusted, so download your provider's CA certificate, and add sslrootcert=FILE to the URL"
	}
	if _, otherName := errors.AsType[x509.HostnameError](err); otherName {
		return "use a host name that the database's certificate has"
	}
	return "make sure that it runs, and check the address and the credentials"
}

// Create implements [Bucket]. It inserts a row for the file. If there is one already, it waits until synchronous standbys have that row,
// and returns [fs.ErrExist].
func (p Postgres) Create(ctx context.Context, folder, name string, data []byte) error {
	_, err := p.createAndPeek(ctx, folder, name, data, "")
	return err
}

func (p Postgres) createAndPeek(ctx context.Context, folder, name string, data []byte, other string) ([]byte, error) {
	if err := refuseHiddenLocation(ctx, p, p.Prefix, folder, name); err != nil {
		return nil, err
	}

	created, err := p.run(ctx, call{op: opCreate, folder: folder, name: name, data: data, other: other})
	switch {
	case err != nil:
		return nil, err
	case len(created) == 0:
		// The file exists already. Wait until the standbys have it before returning fs.ErrExist, because the caller will rely on it, and
		// its row may come from a Create that was canceled while it waited for a standby.
		_, err = p.query(ctx, flushSQL)
		return nil, cmp.Or(err, fs.ErrExist)
	case len(created[0]) == 0:
		return nil, nil
	}
	return created[0], nil
}

// Read implements [Bucket]. It returns the data in the file's row, or [fs.ErrNotExist] if there is none.
func (p Postgres) Read(ctx context.Context, folder, name string) (_ []byte, err error) {
	var rows [][]byte
	if isInspection(ctx) {
		rows, err = p.query(ctx, readSQL, p.Prefix, folder, name)
	} else {
		rows, err = p.run(ctx, call{op: opRead, folder: folder, name: name})
	}
	if len(rows) == 0 {
		return nil, cmp.Or(err, fs.ErrNotExist)
	}
	return rows[0], nil
}

// List implements [Bucket]. It returns the names of the files in a folder.
func (p Postgres) List(ctx context.Context, folder string) (names []string, err error) {
	if isInspection(ctx) {
		return asNames(p.query(ctx, listSQL, p.Prefix, folder))
	}
	return asNames(p.run(ctx, call{op: opList, folder: folder}))
}

// Folders implements [FolderLister]. It returns the names of the folders that have a file under p.Prefix.
func (p Postgres) Folders(ctx context.Context) ([]string, error) {
	if isInspection(ctx) {
		return asNames(p.query(ctx, foldersSQL, p.Prefix))
	}
	return asNames(p.query(ctx, foldersSQL+onPrimarySQL, p.Prefix))
}

func asNames(rows [][]byte, err error) (names []string, _ error) {
	for _, name := range rows {
		names = append(names, string(name))
	}
	return names, err
}

// Delete implements [Bucket]. It deletes the file's row, if there is one.
func (p Postgres) Delete(ctx context.Context, folder, name string) error {
	_, err := p.run(ctx, call{op: opDelete, folder: folder, name: name})
	return err
}

func (p Postgres) table() string { return cmp.Or(p.Table, defaultTable) }

func (p Postgres) expand(statement string) string {
	return strings.ReplaceAll(statement, "{table}", `"`+strings.Replace(p.table(), ".", `"."`, 1)+`"`)
}

func (p Postgres) validate() error {
	switch {
	case p.DB == nil:
		return errors.New("invalid Postgres.DB; set it to the result of sql.Open")
	case !tablePattern.MatchString(p.table()):
		return errors.New("invalid Postgres.Table; use NAME or SCHEMA.NAME, each of up to 63 lower-case letters, digits and underscores")
	case len(p.Prefix) > maxPrefix || !utf8.ValidString(p.Prefix) || strings.ContainsRune(p.Prefix, 0):
		return errors.New("invalid Postgres.Prefix; use up to 1024 bytes of UTF-8 without NUL")
	}
	return nil
}

// query validates p, waits for its turn at the connection pool, runs a statement in a transaction of its own, and returns the values of
// the result's only column. It repeats the statement a limited number of times after a serialization failure, or on a bad or read-only
// connection. After an error, it returns no rows.
func (p Postgres) query(ctx context.Context, statement string, args ...any) (rows [][]byte, err error) {
	if err := p.validate(); err != nil {
		return nil, err
	}
	err = p.inTurn(ctx, func() (err error) {
		rows, err = p.queryNow(ctx, statement, args...)
		return err
	})
	return rows, err
}

// inTurn waits for a slot in the ordered queue of the database's connection pool, calls use, which runs a statement, and frees the slot.
// If ctx has a deadline and the pool has a limit, it calls use at once.
func (p Postgres) inTurn(ctx context.Context, use func() error) (err error) {
	// With a deadline and a limited pool, skip the ordered queue. If that grew longer than the deadlines, all statements would get their
	// turn too late, while the pool's random order still serves some.
	if _, hasDeadline := ctx.Deadline(); hasDeadline && p.DB.Stats().MaxOpenConnections > 0 {
		return use()
	}

	queue := queueOf(p.DB)
	if err := queue.enter(ctx); err != nil {
		return fmt.Errorf("wait for a connection: %w", err)
	}
	enteredAt := time.Now()
	defer func() { queue.leave(enteredAt, err == nil) }()
	return use()
}

func (p Postgres) queryNow(ctx context.Context, statement string, args ...any) ([][]byte, error) {
	ctx, cancel := withDefaultDeadline(ctx)
	defer cancel()
	start := time.Now()
	maxDiscarded := p.DB.Stats().Idle + 1 // after a switchover, all of the pool's connections may be useless

	for failures, discarded := 0, 0; ; {
		attemptedAt := time.Now()
		rows, err := queryOnce(ctx, p.DB, p.expand(statement), args)
		if errors.Is(err, errReadOnly) {
			leaveHost(p.DB, attemptedAt)
		}
		switch code := sqlState(err); {
		case err != nil && ctx.Err() != nil && time.Since(start) >= silentAfter:
			leaveHost(p.DB, attemptedAt)
			discardIdle(p.DB)
		case code == "40001" && failures < maxSerializationFailures: // the transaction was rolled back
			failures++
			continue
		case (errors.Is(err, errReadOnly) || errors.Is(err, driver.ErrBadConn)) && discarded < maxDiscarded: // it had no effect
			discarded++
			continue
		case code == "42P05" || code == "26000": // a prepared statement exists already, or is missing
			return nil, fmt.Errorf("%w; behind PgBouncer, add default_query_exec_mode=exec to the URL of pgx", err)
		}
		return rows, err
	}
}

// discardIdle closes a pool's idle connections. If their server has vanished, each would otherwise use up another statement's time.
func discardIdle(db *sql.DB) {
	for left := db.Stats().Idle; left > 0 && db.Stats().Idle > 0; left-- {
		ctx, cancel := context.WithTimeout(context.Background(), discardTimeout)
		if conn, err := db.Conn(ctx); err == nil {
			discard(conn)
		}
		cancel()
	}
}

// discard closes a connection instead of returning it to its pool.
func discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }

// queryOnce runs a statement on one connection, and returns the values of its only column. If the server is read-only, it returns
// errReadOnly and closes the connection, because the pool would keep it, although a new connection may reach the new primary.
func queryOnce(ctx context.Context, db *sql.DB, statement string, args []any) ([][]byte, error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	var column [][]byte
	err = failIfCanceled(conn, func() (err error) {
		column, err = queryColumn(ctx, conn, statement, args)
		return err
	})
	if code := sqlState(err); code == "25006" || code == "25001" { // from a write, and from onPrimarySQL
		discard(conn)
		return nil, fmt.Errorf("%w: %w", errReadOnly, err)
	}
	if err != nil {
		return nil, err
	}
	return column, nil
}

func queryColumn(ctx context.Context, conn *sql.Conn, statement string, args []any) (column [][]byte, err error) {
	rows, err := conn.QueryContext(ctx, statement, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var value []byte
		if err := rows.Scan(&value); err != nil {
			return nil, err
		}
		column = append(column, value)
	}
	if err := rows.Err(); err != nil { // the commit can fail after the last row
		return nil, err
	}
	return column, nil
}

// sqlState returns the SQLSTATE code of an error from the PostgreSQL server, or "" for any other error.
func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}
