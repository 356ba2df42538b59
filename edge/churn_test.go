package edge

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/tunnel"
)

// Many clients wait for a blocked backend. Another client's leave must not wake them.
func TestClientThatLeavesWakesNoOther(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		const clients = 200
		b := w.backend(tunnel.Native, secret, "s1")
		var all []*player
		for i := range clients {
			all = append(all, w.joins(secret, 7, fmt.Sprint("user", i)))
		}
		full := make(chan struct{})
		b.blocks(full, 0)
		for _, p := range all {
			p.sends("x")
		}
		synctest.Wait()
		before := w.r.env.Stats.WaitsForSpace.Load()
		for range 100 {
			w.joins(secret, 7, "eve").leaves()
		}
		synctest.Wait()
		if n := w.r.env.Stats.WaitsForSpace.Load() - before; n > 0 {
			t.Errorf("clients tried again %d times", n)
		}
		b.mu.Lock()
		close(full)
		b.full = nil
		b.mu.Unlock()
		settle()
		for _, p := range all {
			p.leaves()
		}
	})
}
