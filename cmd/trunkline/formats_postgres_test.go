//go:build e2e

package main

import (
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/pgtest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Each current SDK continues the rooms that each released SDK has stored in PostgreSQL.
//
// Proves rule 29.2.
func TestPostgresRoomsOfEveryReleaseContinue(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		if release.Level < 4 { // these releases have no such store
			continue
		}
		for reader, start := range storeReaders {
			t.Run(release.Commit+"/"+reader, func(t *testing.T) {
				t.Parallel()
				f := formats.Unpack(t, release.Commit)
				url := restoreDatabase(t, f.Path("postgres.sql"))
				n := startReleased(t, f, f.Path("data"))
				for _, app := range []string{"go-postgres", "js-postgres"} {
					start(t, formats.Backend{Tunnel: n.ports.Tunnel[0], Secret: formats.Secret(app), Store: url})
					n.adoptClaimedStore(t, release, app)
					n.checkStoredApp(t, release, app, url)
				}
			})
		}
	}
}

// restoreDatabase starts a PostgreSQL server with the content of a dump.
func restoreDatabase(t *testing.T, dump string) (url string) {
	if _, err := os.Stat("../../test/postgres/node_modules/pg"); err != nil {
		testenv.SkipOrFail(t, "the package pg is missing; run make npm")
	}
	server, err := pgtest.Start(t.Context())
	if errors.Is(err, exec.ErrNotFound) {
		testenv.SkipOrFail(t, "%v", err)
	}
	testenv.Check(t, err)
	t.Cleanup(server.Close)

	statements, err := os.ReadFile(dump)
	testenv.Check(t, err)
	db, err := sql.Open("pgx", server.URL)
	testenv.Check(t, err)
	defer db.Close()
	_, err = db.ExecContext(t.Context(), string(statements))
	testenv.Check(t, err)
	return server.URL
}
