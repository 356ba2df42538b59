package sdktest

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

var errCrashed = errors.New("the backend has crashed")

// bucketUntilCrash is one backend's view of the store. It records which rooms are written, and fails each call after the backend's crash.
type bucketUntilCrash struct {
	bucket  store.Bucket
	crashed *atomic.Bool
	written *writtenRooms
}

func (b bucketUntilCrash) Create(ctx context.Context, folder, name string, data []byte) error {
	if b.crashed.Load() {
		return errCrashed
	}
	defer b.written.add(folder)
	return b.bucket.Create(ctx, folder, name, data)
}

func (b bucketUntilCrash) Read(ctx context.Context, folder, name string) ([]byte, error) {
	if b.crashed.Load() {
		return nil, errCrashed
	}
	return b.bucket.Read(ctx, folder, name)
}

func (b bucketUntilCrash) List(ctx context.Context, folder string) ([]string, error) {
	if b.crashed.Load() {
		return nil, errCrashed
	}
	return b.bucket.List(ctx, folder)
}

func (b bucketUntilCrash) Delete(ctx context.Context, folder, name string) error {
	if b.crashed.Load() {
		return errCrashed
	}
	return b.bucket.Delete(ctx, folder, name)
}
