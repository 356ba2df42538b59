package harness

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// RemoteBucket is a store as a role reaches it: after a delay, and only while the role's process lives. In fake time, the goroutines of a
// killed backend go on, and their commits would hide a message that was acknowledged too early.
type RemoteBucket struct {
	Bucket store.Bucket
	From   System
	Delay  time.Duration
}

func (b RemoteBucket) reach() error {
	time.Sleep(b.Delay) // the latency of a distant store
	return b.From.Context().Err()
}

// Create implements [store.Bucket].
func (b RemoteBucket) Create(ctx context.Context, folder, name string, data []byte) error {
	if err := b.reach(); err != nil {
		return err
	}
	return b.Bucket.Create(ctx, folder, name, data)
}

// Read implements [store.Bucket].
func (b RemoteBucket) Read(ctx context.Context, folder, name string) ([]byte, error) {
	if err := b.reach(); err != nil {
		return nil, err
	}
	return b.Bucket.Read(ctx, folder, name)
}

// List implements [store.Bucket].
func (b RemoteBucket) List(ctx context.Context, folder string) ([]string, error) {
	if err := b.reach(); err != nil {
		return nil, err
	}
	return b.Bucket.List(ctx, folder)
}

// Delete implements [store.Bucket].
func (b RemoteBucket) Delete(ctx context.Context, folder, name string) error {
	if err := b.reach(); err != nil {
		return err
	}
	return b.Bucket.Delete(ctx, folder, name)
}
