package main

import (
	"context"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// CreateAndPeek counts one create, waits for the bucket's delay or stall, and passes the call on to the inner bucket. It implements
// store.Peeker, so that a commit makes the same calls as with the inner bucket alone.
func (b *meteredBucket) CreateAndPeek(ctx context.Context, folder, name string, data []byte, other string) ([]byte, error) {
	b.begin("create", folder)
	return store.CreateAndPeek(ctx, b.inner, folder, name, data, other)
}
