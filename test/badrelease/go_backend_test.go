//go:build e2e

package badrelease

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/sdk"
)

// writeTime is how long the store takes to create a file.
const writeTime = 20 * time.Millisecond

// goBackends returns the launcher of Go backends.
func goBackends(t *testing.T, host fakenet.Host) launcher {
	var stores sync.Map // by the app's secret

	return func(r release) (stop func()) {
		files, _ := stores.LoadOrStore(r.Secret, new(slowBucket))
		backend, err := sdk.NewBackend(sdk.BackendConfig{
			Addrs: []string{tunnelAddr}, Plain: true, Secret: sdk.Secret(r.Secret), BackendName: r.Name, Store: files.(*slowBucket),
			Log: slog.New(slog.NewTextHandler(r.log, nil)).With("backend", r.Name),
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

// slowBucket takes writeTime to create a file.
type slowBucket struct{ membucket.Bucket }

func (b *slowBucket) Create(ctx context.Context, folder, name string, data []byte) error {
	time.Sleep(writeTime)
	return b.Bucket.Create(ctx, folder, name, data)
}
