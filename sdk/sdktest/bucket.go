package sdktest

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// memoryBucket is a test's default store. The zero value is empty.
type memoryBucket struct {
	mu      sync.Mutex
	folders map[string]map[string][]byte
}

func (m *memoryBucket) Create(_ context.Context, folder, name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, exists := m.folders[folder][name]; exists {
		return fs.ErrExist
	}
	if m.folders == nil {
		m.folders = map[string]map[string][]byte{}
	}
	if m.folders[folder] == nil {
		m.folders[folder] = map[string][]byte{}
	}
	m.folders[folder][name] = bytes.Clone(data)
	return nil
}

func (m *memoryBucket) Read(_ context.Context, folder, name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	data, exists := m.folders[folder][name]
	if !exists {
		return nil, fs.ErrNotExist
	}
	return bytes.Clone(data), nil
}

func (m *memoryBucket) List(_ context.Context, folder string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.folders[folder])), nil
}

func (m *memoryBucket) Delete(_ context.Context, folder, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.folders[folder], name)
	return nil
}

var errCrashed = errors.New("the backend has crashed")

// bucketUntilCrash is one backend's way to the store.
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
