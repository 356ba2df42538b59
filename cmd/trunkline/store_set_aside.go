package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// setAsideSQL deletes and inserts, because a backend's role needs no UPDATE privilege.
const setAsideSQL = `WITH moved AS (DELETE FROM %[1]s WHERE prefix = $1 RETURNING folder, name, data)
	INSERT INTO %[1]s (prefix, folder, name, data) SELECT $2, folder, name, data FROM moved`

type storeSetAsideCommand struct {
	storeFlags
	ToPrefix string `help:"Unused prefix that the store gets." placeholder:"PREFIX" required:""`
	Force    bool   `help:"Whether to ignore backends that have not left the store, as after a crash."`
	outputFlags
}

func (*storeSetAsideCommand) Help() string {
	return `Stop the store's backends first: the command fails while one uses it. The change is atomic, and a prefix that is empty already is not an error.`
}

func (c *storeSetAsideCommand) Run(ctx context.Context, w *cli) error {
	bucket, err := c.location().open(ctx)
	if err != nil {
		return err
	}
	defer closeBucket(bucket)
	database, isDatabase := bucket.(store.Postgres)
	if !isDatabase {
		return usageErrorf("--store must be a postgres:// URL; to set a directory aside, rename it")
	}

	var files int64
	if !c.Force {
		err = requireNoBackend(ctx, database, wire.Incarnation{}, forceAdvice)
	}
	if err == nil {
		files, err = setAside(ctx, database, c.ToPrefix)
	}
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok && failure.Code == undefinedTable {
		err = nil
	}
	result := struct {
		Files int64 `json:"files"`
	}{files}
	return c.printResult(w, result, err, func(t io.Writer) {
		writeRow(t, fmt.Sprintf("Moved %d files from the prefix %q to %q.", files, c.Prefix, c.ToPrefix))
	})
}

func setAside(ctx context.Context, from store.Postgres, toPrefix string) (files int64, err error) {
	table := pgx.Identifier(strings.Split(cmp.Or(from.Table, "trunkline_files"), ".")).Sanitize()
	var isUsed bool
	if err := from.DB.QueryRowContext(ctx, "SELECT EXISTS (SELECT FROM "+table+" WHERE prefix = $1)", toPrefix).Scan(&isUsed); err != nil {
		return 0, err
	} else if isUsed {
		return 0, fmt.Errorf("the prefix %q is in use; choose another --to-prefix", toPrefix)
	}

	result, err := from.DB.ExecContext(ctx, fmt.Sprintf(setAsideSQL, table), from.Prefix, toPrefix)
	if err != nil {
		return 0, fmt.Errorf("set the store aside: %w", err)
	}
	return result.RowsAffected()
}
