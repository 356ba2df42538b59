//go:build e2e

package node

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// The response gives no reason, and the backend stays healthy while tiny rows fit, so only its log can explain the alarm.
func TestFailedWriteProbeIsLogged(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startPolledGame(t)
		var attached eventlog.Log[string]
		var hasReason atomic.Bool
		log := subprocess.LineWriter(func(line string) {
			t.Log(line)
			if strings.Contains(line, syscall.ENOSPC.Error()) {
				hasReason.Store(true)
			}
		})
		backend, err := sdk.NewBackend(sdk.BackendConfig{
			Addrs: g.nodes.TunnelAddrs(), Plain: true, Secret: sdk.Secret(g.app.Secret), Store: &g.bucket, OnAttached: attached.Add,
			Log: slog.New(slog.NewTextHandler(log, nil)),
		}, sdk.Handlers{Save: func(*sdk.Room) ([]byte, error) { return nil, nil }})
		harness.Check(t, err)
		harness.Go(t, func(ctx context.Context) { _ = backend.Run(ctx) })
		harness.WaitNext(t, "the backend to attach", &attached)
		time.Sleep(5 * time.Second) // the backend becomes idle

		g.bucket.fault.Store(new(storeFault(func(_ context.Context, size int) error {
			if size >= 1000 {
				return syscall.ENOSPC
			}
			return nil
		})))
		for range 3 {
			g.expect("with a full disk", 503)
			time.Sleep(5 * time.Second) // the rate of polls
		}
		if !hasReason.Load() {
			t.Error("the backend has not logged why its probes failed")
		}
	})
}
