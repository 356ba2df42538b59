package main

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

const (
	// snapshotKeepAlive keeps a proxy, such as PgBouncer with idle_transaction_timeout, from closing a snapshot that waits for its target.
	snapshotKeepAlive = 250 * time.Millisecond
	// beginSnapshotSQL takes the snapshot together with a lock against TRUNCATE, which snapshots do not hide. It then lifts the server's
	// time limits for this transaction, because a backup takes as long as its target needs. Older servers lack transaction_timeout.
	beginSnapshotSQL = `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
		SELECT FROM %s LIMIT 0;
		SELECT set_config(name, '0', true) FROM pg_catalog.pg_settings
		WHERE name IN ('idle_in_transaction_session_timeout', 'statement_timeout', 'transaction_timeout')`
)

var (
	errNoTransactions     = errors.New("the connection pooler allows no transactions")
	errSnapshotIsReadOnly = errors.New("a snapshot is read-only")
	binaryResults         = []int16{1}
)

// postgresSnapshot is a read-only bucket that shows a store in PostgreSQL as it was at one instant. All calls share one transaction, which
// needs only SELECT and one slot of a connection pooler. Concurrent calls are pipelined, so they also share a round trip. It never
// reconnects: after one failure, every call fails.
type postgresSnapshot struct {
	live    store.Postgres
	queries chan snapshotQuery
	cancel  context.CancelFunc
	begun   chan struct{} // closed when the transaction has begun
	done    chan struct{} // closed when the transaction is over
	err     error         // why it is over; set before done is closed
}

type snapshotQuery struct {
	sql  string
	args [][]byte
	rows chan [][][]byte
}

// openSnapshot begins the transaction. The caller must call close. It returns errNoTransactions for a pooler in statement mode.
func openSnapshot(ctx context.Context, live store.Postgres) (*postgresSnapshot, error) {
	if _, err := live.List(ctx, "store"); err != nil { // rejects an invalid table or prefix, and a standby
		return nil, fmt.Errorf("read the source: %w", err)
	}
	conn, err := live.DB.Conn(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the source: %w", err)
	}

	ctx, cancel := context.WithCancel(ctx)
	s := &postgresSnapshot{live: live, queries: make(chan snapshotQuery), cancel: cancel, begun: make(chan struct{}), done: make(chan struct{})}
	go func() {
		defer close(s.done)
		s.err = driver.ErrBadConn
		_ = conn.Raw(func(raw any) error {
			s.err = s.serve(ctx, raw.(*stdlib.Conn).Conn().PgConn())
			return driver.ErrBadConn // closes the connection, and with it the transaction
		})
	}()

	select {
	case <-s.begun:
	case <-s.done:
		if failure, ok := errors.AsType[*pgconn.PgError](s.err); ok && strings.HasPrefix(failure.Message, "transaction blocks not allowed") {
			cancel()
			return nil, errNoTransactions
		}
	}
	return s, nil
}

func (s *postgresSnapshot) close() {
	s.cancel()
	<-s.done
}

// serve runs the transaction until a statement fails or ctx is cancelled.
func (s *postgresSnapshot) serve(ctx context.Context, conn *pgconn.PgConn) error {
	err := conn.Exec(ctx, fmt.Sprintf(beginSnapshotSQL, quotedTable(s.live))).Close()
	if err == nil {
		close(s.begun)
	}
	for err == nil {
		select {
		case first := <-s.queries:
			err = s.runWaiting(ctx, conn, first)
		case <-time.After(snapshotKeepAlive):
			err = conn.Exec(ctx, "SELECT").Close()
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// runWaiting runs a query and all others that are waiting, in one round trip.
func (s *postgresSnapshot) runWaiting(ctx context.Context, conn *pgconn.PgConn, first snapshotQuery) error {
	queries := []snapshotQuery{first}
	for more := true; more; {
		select {
		case query := <-s.queries:
			queries = append(queries, query)
		default:
			more = false
		}
	}

	var batch pgconn.Batch
	for _, query := range queries {
		batch.ExecParams(query.sql, query.args, nil, nil, binaryResults)
	}
	results, err := conn.ExecBatch(ctx, &batch).ReadAll()
	if err != nil {
		return err
	} else if len(results) != len(queries) {
		return fmt.Errorf("got %d results for %d queries", len(results), len(queries))
	}
	for i, query := range queries {
		query.rows <- results[i].Rows
	}
	return nil
}

// query selects columns from the store's rows. The condition's arguments begin at $2.
func (s *postgresSnapshot) query(ctx context.Context, columns, condition string, args ...string) ([][][]byte, error) {
	query := snapshotQuery{
		sql:  fmt.Sprintf("SELECT %s FROM %s WHERE prefix = $1 %s", columns, quotedTable(s.live), condition),
		args: [][]byte{append([]byte{}, s.live.Prefix...)}, // nil would be NULL
		rows: make(chan [][][]byte, 1),
	}
	for _, arg := range args {
		query.args = append(query.args, append([]byte{}, arg...))
	}

	for queue := s.queries; ; {
		select {
		case queue <- query:
			queue = nil
		case rows := <-query.rows:
			return rows, nil
		case <-s.done:
			return nil, fmt.Errorf("the database's snapshot is lost: %w; repeat the command", s.err)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (s *postgresSnapshot) Read(ctx context.Context, folder, name string) ([]byte, error) {
	rows, err := s.query(ctx, "data", "AND folder = $2 AND name = $3", folder, name)
	if err != nil {
		return nil, err
	} else if len(rows) == 0 {
		return nil, fs.ErrNotExist
	}
	return rows[0][0], nil
}

func (s *postgresSnapshot) List(ctx context.Context, folder string) ([]string, error) {
	return firstColumn(s.query(ctx, "name", "AND folder = $2", folder))
}

func (s *postgresSnapshot) Folders(ctx context.Context) ([]string, error) {
	return firstColumn(s.query(ctx, "DISTINCT folder", ""))
}

func (s *postgresSnapshot) Sizes(ctx context.Context, folder string) (map[string]int64, error) {
	rows, err := s.query(ctx, "name, octet_length(data)::text", "AND folder = $2", folder)
	sizes := map[string]int64{}
	for _, row := range rows {
		sizes[string(row[0])], _ = strconv.ParseInt(string(row[1]), 10, 64)
	}
	return sizes, err
}

func firstColumn(rows [][][]byte, err error) (values []string, _ error) {
	for _, row := range rows {
		values = append(values, string(row[0]))
	}
	return values, err
}

func (*postgresSnapshot) Create(context.Context, string, string, []byte) error {
	return errSnapshotIsReadOnly
}

func (*postgresSnapshot) Delete(context.Context, string, string) error { return errSnapshotIsReadOnly }

// Unwrap lets package store name the table in its errors.
func (s *postgresSnapshot) Unwrap() store.Bucket { return s.live }
