package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver of store.Postgres

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

// poolSize limits a backend's open and idle connections to PostgreSQL. It is the number that docs/build/store.md#choose-a-store recommends.
const poolSize = 10

// meteredBucket wraps another bucket. It counts the rooms' calls by kind, and holds each call for a fixed delay or until a stall ends.
type meteredBucket struct {
	inner        store.Bucket
	delay, stall time.Duration

	mu           sync.Mutex
	calls        map[string]int // by kind; without the backend's checks of the store, which belong to no room
	stalledUntil time.Time
}

func newMeteredBucket(game gameConfig) (*meteredBucket, error) {
	b := &meteredBucket{stall: millis(game.StallMs), calls: map[string]int{}}
	switch game.Store {
	case directoryStore:
		b.inner = store.Dir(game.Directory)
	case slowStore: // like a remote store, it uses neither this machine's disk nor its CPUs
		b.inner = new(membucket.Bucket)
		b.delay = slowCall
	case postgresStore:
		db, err := sql.Open("pgx", game.PostgresURL)
		if err != nil {
			return nil, err
		}
		db.SetMaxOpenConns(poolSize)
		db.SetMaxIdleConns(poolSize)
		b.inner = store.Postgres{DB: db, Prefix: game.Directory} // the path is unique to the measurement
	}
	return b, nil
}

// controls returns an HTTP handler with two paths. /calls returns the counts of the bucket's calls and resets them, and /stall makes the
// bucket stall for its configured time.
func (b *meteredBucket) controls() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if r.URL.Path == "/stall" {
			b.stalledUntil = time.Now().Add(b.stall)
			return
		}
		json.NewEncoder(w).Encode(b.calls)
		clear(b.calls)
	})
}

func (b *meteredBucket) begin(kind, folder string) {
	b.mu.Lock()
	if strings.HasPrefix(folder, "room-") {
		b.calls[kind]++
	}
	wait := max(b.delay, time.Until(b.stalledUntil))
	b.mu.Unlock()
	time.Sleep(wait)
}

func (b *meteredBucket) Prepare(ctx context.Context) error {
	if postgres, ok := b.inner.(store.Postgres); ok {
		return postgres.Prepare(ctx)
	}
	return nil
}

func (b *meteredBucket) Create(ctx context.Context, folder, name string, data []byte) error {
	b.begin("create", folder)
	return b.inner.Create(ctx, folder, name, data)
}

func (b *meteredBucket) Read(ctx context.Context, folder, name string) ([]byte, error) {
	b.begin("read", folder)
	return b.inner.Read(ctx, folder, name)
}

func (b *meteredBucket) List(ctx context.Context, folder string) ([]string, error) {
	b.begin("list", folder)
	return b.inner.List(ctx, folder)
}

func (b *meteredBucket) Delete(ctx context.Context, folder, name string) error {
	b.begin("delete", folder)
	return b.inner.Delete(ctx, folder, name)
}
