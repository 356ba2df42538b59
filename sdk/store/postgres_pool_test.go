package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// failingOver is a driver whose connections go silent at a failover, while new ones work. Its statements return no rows.
type failingOver struct {
	pings     bool // like pgx, before it hands out an idle connection
	latency   time.Duration
	failovers atomic.Int64
	connects  atomic.Int64
}

func (f *failingOver) Driver() driver.Driver { return nil }

func (f *failingOver) Connect(context.Context) (driver.Conn, error) {
	f.connects.Add(1)
	return &primaryConn{server: f, failovers: f.failovers.Load()}, nil
}

type primaryConn struct {
	driver.Conn
	server    *failingOver
	failovers int64 // when it was opened
	broken    bool
}

func (c *primaryConn) Close() error              { return nil }
func (c *primaryConn) IsValid() bool             { return !c.broken }
func (c *primaryConn) Columns() []string         { return nil }
func (c *primaryConn) Next([]driver.Value) error { return io.EOF }

func (c *primaryConn) roundTrip(ctx context.Context) error {
	if c.failovers == c.server.failovers.Load() {
		return nil
	}
	<-ctx.Done()
	c.broken = true
	return ctx.Err()
}

func (c *primaryConn) ResetSession(ctx context.Context) error {
	if c.server.pings && c.roundTrip(ctx) != nil {
		return driver.ErrBadConn
	}
	return nil
}

func (c *primaryConn) QueryContext(ctx context.Context, _ string, _ []driver.NamedValue) (driver.Rows, error) {
	time.Sleep(c.server.latency)
	return c, c.roundTrip(ctx)
}

// fullPool returns a bucket with ten idle connections.
func fullPool(t *testing.T, server *failingOver) Postgres {
	db := sql.OpenDB(server)
	t.Cleanup(func() { db.Close() })
	db.SetMaxOpenConns(10)
	db.SetMaxIdleConns(10)
	for range 10 {
		conn, err := db.Conn(t.Context())
		testenv.Check(t, err)
		defer conn.Close()
	}
	return Postgres{DB: db}
}

// Rule 25.21: After a silent failover of PostgreSQL, the dead connections of a pool in Go cost the time of one statement.
func TestSilentFailoverCostsOneStatement(t *testing.T) {
	for _, pings := range []bool{true, false} {
		for _, patience := range []time.Duration{silentAfter, defaultDeadline, time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				server := &failingOver{pings: pings}
				bucket := fullPool(t, server)
				server.failovers.Add(1)
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				if err := bucket.Delete(ctx, "room-1", "a"); !errors.Is(err, context.DeadlineExceeded) {
					t.Fatalf("the first call returned %v", err)
				}
				time.Sleep(time.Second) // a backend's pause before it tries again
				if err := bucket.Delete(t.Context(), "room-1", "a"); err != nil {
					t.Errorf("with pings %v and after %v, the second call returned %v", pings, patience, err)
				}
			})
		}
	}
}

func TestSlowDatabaseKeepsItsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &failingOver{latency: defaultDeadline - time.Second}
		bucket := fullPool(t, server)
		for range 3 {
			testenv.Check(t, bucket.Delete(t.Context(), "room-1", "a"))
		}
		if connects, idle := server.connects.Load(), bucket.DB.Stats().Idle; connects != 10 || idle != 10 {
			t.Errorf("the pool has opened %d connections and kept %d, want 10", connects, idle)
		}
	})
}

func TestSimultaneousCallsToADistantDatabaseShareAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &failingOver{latency: 280 * time.Millisecond}
		bucket := Postgres{DB: sql.OpenDB(server)}
		defer bucket.DB.Close()
		testenv.Check(t, bucket.Delete(t.Context(), "room-1", "a"))
		first := make(chan error)
		go func() { first <- bucket.Delete(t.Context(), "room-1", "b") }()
		time.Sleep(time.Millisecond)
		testenv.Check(t, errors.Join(bucket.Delete(t.Context(), "room-2", "b"), <-first))
		if connects := server.connects.Load(); connects != 1 {
			t.Errorf("the pool has opened %d connections", connects)
		}
	})
}
