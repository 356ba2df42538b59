package badrelease

import (
	"bytes"
	"context"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fakenet"
	"github.com/trunkline-edge/trunkline/sdk"
)

// writeTime is how long the store takes to create a file.
const writeTime = 20 * time.Millisecond

// goBackends returns the launcher of Go backends.
func goBackends(t *testing.T, host fakenet.Host) launcher {
	var stores sync.Map // by the app's secret

	return func(r release) (stop func()) {
		files, _ := stores.LoadOrStore(r.Secret, &bucket{folders: map[string]map[string][]byte{}})
		backend, err := sdk.NewBackend(sdk.BackendConfig{
			Addrs: []string{tunnelAddr}, Plain: true, Secret: sdk.Secret(r.Secret), BackendName: r.Name, Store: files.(*bucket),
			RetryPosts: r.RetryPosts, Log: slog.New(slog.NewTextHandler(r.log, nil)).With("backend", r.Name),
		}, game(r.Bug, r.onHit))
		must(err)

		ctx, cancel := context.WithCancel(fakenet.WithHost(t.Context(), host))
		ended := make(chan error)
		go func() { ended <- backend.Run(ctx) }()

		return func() {
			cancel()
			if err := <-ended; err != nil {
				t.Errorf("the backend %s has failed: %v", r.Name, err)
			}
		}
	}
}

// bucket is a store in memory.
type bucket struct {
	mu      sync.Mutex
	folders map[string]map[string][]byte
}

func (b *bucket) Create(_ context.Context, folder, name string, data []byte) error {
	time.Sleep(writeTime)
	b.mu.Lock()
	defer b.mu.Unlock()

	if _, exists := b.folders[folder][name]; exists {
		return fs.ErrExist
	}
	if b.folders[folder] == nil {
		b.folders[folder] = map[string][]byte{}
	}
	b.folders[folder][name] = bytes.Clone(data)
	return nil
}

func (b *bucket) Read(_ context.Context, folder, name string) ([]byte, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	data, exists := b.folders[folder][name]
	if !exists {
		return nil, fs.ErrNotExist
	}
	return bytes.Clone(data), nil
}

func (b *bucket) List(_ context.Context, folder string) ([]string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.folders[folder])), nil
}

func (b *bucket) Delete(_ context.Context, folder, name string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.folders[folder], name)
	return nil
}
