package commit

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// slowDatabase is a driver whose statements take some time, and return no rows.
type slowDatabase struct {
	driver.Conn
	latency atomic.Int64
}

func (d *slowDatabase) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d *slowDatabase) Driver() driver.Driver                        { return nil }
func (d *slowDatabase) Close() error                                 { return nil }
func (d *slowDatabase) Columns() []string                            { return nil }
func (d *slowDatabase) Next([]driver.Value) error                    { return io.EOF }

func (d *slowDatabase) QueryContext(ctx context.Context, _ string, _ []driver.NamedValue) (driver.Rows, error) {
	select {
	case <-time.After(time.Duration(d.latency.Load())):
		return d, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Rule 38.11: A slow database starves no room.
func TestSlowDatabaseServesRoomsInOrder(t *testing.T) {
	const rooms, latency = 300, 500 * time.Millisecond // the queue is longer than storeTimeout
	for _, limit := range []int{0, 10} {
		synctest.Test(t, func(t *testing.T) {
			database := new(slowDatabase)
			db := sql.OpenDB(database)
			defer db.Close()
			db.SetMaxOpenConns(limit)
			expectCalls := func(want error, within time.Duration) {
				t.Helper()
				var wrong atomic.Int64
				var running sync.WaitGroup
				for room := range rooms {
					// The calls of one bucket would share their statements.
					m := NewStoreMonitor(store.Postgres{DB: db, Prefix: fmt.Sprint(room)}, slog.New(slog.DiscardHandler))
					running.Go(func() {
						for range 3 {
							start := time.Now()
							if err := m.Delete(t.Context(), "room-1", "1"); !errors.Is(err, want) || time.Since(start) > within {
								wrong.Add(1)
							}
						}
					})
				}
				running.Wait()
				if n := wrong.Load(); n > 0 {
					t.Errorf("with the limit %d, %d calls have not returned %v within %v", limit, n, want, within)
				}
			}
			database.latency.Store(int64(latency))
			expectCalls(nil, (rooms/10+1)*latency)
			database.latency.Store(int64(time.Hour))
			expectCalls(context.DeadlineExceeded, 2*storeTimeout)
		})
	}
}

func TestBusyRoomsShareASmallPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := new(slowDatabase)
		database.latency.Store(int64(roundTrip))
		db := sql.OpenDB(database)
		defer db.Close()
		db.SetMaxOpenConns(10)
		m := NewStoreMonitor(store.Postgres{DB: db}, slog.New(slog.DiscardHandler))
		var running sync.WaitGroup
		for room := range 500 {
			running.Go(func() {
				for range 5 {
					start := time.Now()
					if err := m.Delete(t.Context(), fmt.Sprint("room-", room), "1"); err != nil || time.Since(start) > 3*roundTrip {
						t.Errorf("a call returned %v after %v", err, time.Since(start))
					}
				}
			})
		}
		running.Wait()
	})
}
