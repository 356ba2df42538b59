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
	Except *string `help:"Full incarnation of the only cluster that may use or own the store, from 'trunkline status --json'." placeholder:"INCARNATION"`
}

func (*storeProbeCommand) Help() string {
	return `It only reads. A backend that has crashed on another host counts as running until its cluster starts the next one.`
}

func (c *storeProbeCommand) Run(ctx context.Context, _ *cli) error {
	except, err := c.parseExcept()
	if err != nil {
		return err
	}

	bucket, err := c.location().open(ctx)
	if err != nil {
		return err
	}
	defer closeBucket(bucket)

	err = requireNoBackend(ctx, bucket, except, "If that backend has crashed or its host is lost, run 'trunkline store set-aside --force' first")
	if err != nil || c.Except == nil {
		return err
	}
	return requireNoOtherOwner(ctx, bucket, except)
}

// parseExcept returns zero for an empty flag, which the deploy passes for hosts without a cluster.
func (c *storeProbeCommand) parseExcept() (wire.Incarnation, error) {
	if c.Except == nil || *c.Except == "" {
		return wire.Incarnation{}, nil
	}
	digits, err := hex.DecodeString(*c.Except)
	if err != nil || len(digits) != len(wire.Incarnation{}) {
		return wire.Incarnation{}, usageErrorf("invalid --except: want 32 hexadecimal digits; see 'trunkline status --json'")
	}
	return wire.Incarnation(digits), nil
}

// readMarks treats a database without the rooms' table as an empty store.
func readMarks(ctx context.Context, bucket store.Bucket) (storemarks.Mark, storemarks.Files, error) {
	mark, files, err := storemarks.Read(ctx, bucket)
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok && failure.Code == undefinedTable {
		return storemarks.Mark{}, nil, nil
	}
	return mark, files, err
}

// requireNoOtherOwner protects a game whose backends are stopped or restarting.
func requireNoOtherOwner(ctx context.Context, bucket store.Bucket, except wire.Incarnation) error {
	mark, _, err := readMarks(ctx, bucket)
	if err != nil || mark.Owner == (storemarks.Owner{}) || mark.Incarnation == except {
		return err
	}
	return fmt.Errorf("the store belongs to the cluster %s; if that is another environment, use another store or DATABASE_URL. "+
		"If that cluster is lost, run 'trunkline store set-aside' before a restore, or 'trunkline apps adopt-store' before a move",
		storemarks.Short(mark.Incarnation))
}

// requireNoBackend keeps a command from taking the rooms of a running game away. advice ends the error.
func requireNoBackend(ctx context.Context, bucket store.Bucket, except wire.Incarnation, advice string) error {
	_, files, err := readMarks(ctx, bucket)
	if err != nil {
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
