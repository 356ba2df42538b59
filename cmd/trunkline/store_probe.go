package main

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/trunkline-edge/trunkline/internal/protocol/storemarks"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

const forceAdvice = "If that backend has crashed or its host is lost, add --force"

type storeProbeCommand struct {
	storeFlags
	Except string `help:"Full incarnation of a cluster whose backends to ignore, from 'trunkline status --json'." placeholder:"INCARNATION"`
}

func (*storeProbeCommand) Help() string {
	return `It only reads. A backend that has crashed on another host counts as running until its cluster starts the next one.`
}

func (c *storeProbeCommand) Run(ctx context.Context, _ *cli) error {
	var except wire.Incarnation
	digits, err := hex.DecodeString(c.Except)
	if err != nil || c.Except != "" && len(digits) != len(except) {
		return usageErrorf("invalid --except: want 32 hexadecimal digits; see 'trunkline status --json'")
	}
	copy(except[:], digits)

	bucket, err := c.location().open(ctx)
	if err != nil {
		return err
	}
	defer closeBucket(bucket)
	return requireNoBackend(ctx, bucket, except, "If that backend has crashed or its host is lost, run 'trunkline store set-aside --force' first")
}

// requireNoBackend keeps a command from taking the rooms of a running game away. advice ends the error.
func requireNoBackend(ctx context.Context, bucket store.Bucket, except wire.Incarnation, advice string) error {
	_, files, err := storemarks.Read(ctx, bucket)
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok && failure.Code == undefinedTable {
		return nil
	} else if err != nil {
		return err
	}

	user, err := files.FindUser(ctx, bucket, wire.StoreTerms{Incarnation: except})
	if user != nil {
		return fmt.Errorf("the store is in use: a backend on the host %q serves the cluster %s; "+
			"if that is another environment, use another store or DATABASE_URL. Otherwise, stop its backends first. %s",
			user.Host, storemarks.Short(user.Incarnation), advice)
	}
	return err
}
