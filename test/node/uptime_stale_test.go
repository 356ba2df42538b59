//go:build e2e

package node

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/bubble"
)

// A NAT gateway drops the packets of an idle connection, so a call on it hangs while new connections work.
func TestHealthURLToleratesOneDeadConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startPolledGame(t)
		g.startBackend("a", g.nodes[0])
		time.Sleep(15 * time.Second) // the backend becomes idle
		var hasHung atomic.Bool
		g.bucket.fault.Store(new(storeFault(func(ctx context.Context, _ int) error {
			if !hasHung.Swap(true) {
				<-ctx.Done()
				return ctx.Err()
			}
			return nil
		})))
		g.expect("while only one call hangs", 200)
	})
}
