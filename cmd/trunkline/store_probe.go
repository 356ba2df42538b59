package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/trunkline-edge/trunkline/internal/protocol/claims"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

type storeProbeCommand struct {
	storeFlags
	Except string `help:"Full incarnation of a cluster whose backends to ignore, from 'trunkline status --json'." placeholder:"INCARNATION"`
}

func (*storeProbeCommand) Help() string {
	return `It needs write access, changes no room, and finds only backends that guard their store.`
}

func (c *storeProbeCommand) Run(ctx context.Context, _ *cli) error {
	bucket, err := c.location().open(ctx)
	if err != nil {
		return err
	}
	defer closeBucket(bucket)
	return requireNoBackend(ctx, bucket, c.Except)
}

// requireNoBackend keeps a command that was given another cluster's store from taking that cluster's rooms away.
func requireNoBackend(ctx context.Context, bucket store.Bucket, exceptCluster string) error {
	found, err := claims.List(ctx, bucket)
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok && failure.Code == undefinedTable {
		return nil
	} else if err != nil {
		return err
	}

	outcome, err := claims.Probe(ctx, bucket, slices.DeleteFunc(found, func(c claims.Claim) bool { return c.Cluster == exceptCluster }))
	if live := outcome.Live; live != nil {
		return fmt.Errorf("the store is in use: a backend on the host %q serves the cluster %s; "+
			"if that is another environment, use another store or DATABASE_URL. Otherwise, stop its backends first", live.Host, live.ShortCluster())
	}
	return err
}
