package world

import (
	"context"
	"database/sql"
	"io"
	"net"
	"net/url"
	"runtime"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/trunkline-edge/trunkline/test/pgtest"
)

// PoolSize is the number of connections that each backend may open to PostgreSQL.
const PoolSize = 10

// Postgres returns the URL of the world's PostgreSQL, which the first call starts. Backends reach it at the host of FRA's backends.
// The server itself needs the loopback interface of the caller's network.
func (w *World) Postgres(ctx context.Context) (string, error) {
	if w.postgresURL != "" {
		return w.postgresURL, nil
	}
	local, err := w.startPostgres(ctx)
	if err != nil {
		return "", err
	}
	address, err := url.Parse(local)
	if err != nil {
		return "", err
	}
	ln, err := w.FRA.backends.Listen(w.FRA.backends.Addr.String() + ":5432")
	if err != nil {
		return "", err
	}
	w.forwardAll(ln, address.Host)
	address.Host = ln.Addr().String()
	w.postgresURL = address.String()
	return w.postgresURL, nil
}

// startPostgres runs a server until the world ends, and returns its local URL. The server also ends with the thread that has started it.
// So it keeps that thread, which a host could otherwise use up for a dial.
func (w *World) startPostgres(ctx context.Context) (string, error) {
	var server *pgtest.Server
	started := make(chan error)
	w.goroutines.Go(func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		var err error
		server, err = pgtest.Start(ctx)
		started <- err
		if err == nil {
			<-w.running.Done()
			server.Close()
		}
	})
	if err := <-started; err != nil {
		return "", err
	}
	return server.URL, nil
}

// forwardAll passes the connections of a listener to a local address, until the world ends.
func (w *World) forwardAll(ln net.Listener, to string) {
	context.AfterFunc(w.running, func() { ln.Close() })
	w.goroutines.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			w.goroutines.Go(func() { w.forward(conn, to) })
		}
	})
}

func (w *World) forward(outer net.Conn, to string) {
	defer outer.Close()
	inner, err := new(net.Dialer).DialContext(w.running, "tcp", to)
	if err != nil {
		return // the backend logs its failed connection
	}
	defer inner.Close()
	ctx, cancel := context.WithCancel(w.running)
	defer cancel()
	for _, ends := range [][2]net.Conn{{outer, inner}, {inner, outer}} {
		w.goroutines.Go(func() {
			_, _ = io.Copy(ends[0], ends[1])
			cancel()
		})
	}
	<-ctx.Done()
}

// openPool returns the pool of a Go backend. By default, pgx would spend a round trip on each connection that has been idle for a second.
func openPool(address string, size int) (*sql.DB, error) {
	config, err := pgx.ParseConfig(address)
	if err != nil {
		return nil, err
	}
	shouldPing := func(_ context.Context, p stdlib.ShouldPingParams) bool { return p.IdleDuration > 5*time.Second }
	db := stdlib.OpenDB(*config, stdlib.OptionShouldPing(shouldPing))
	db.SetMaxOpenConns(size)
	db.SetMaxIdleConns(size)
	return db, nil
}
