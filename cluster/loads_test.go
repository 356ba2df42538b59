package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestLeaderForwardsALoadWhileItsNodeRepeatsIt(t *testing.T) {
	c, start := Loads{forwarded: map[wire.BackendID]loadReport{}, remote: map[wire.BackendID]loadReport{}}, time.Now()
	var forwardedAt []int
	for second := range 40 {
		now := start.Add(time.Duration(second) * time.Second)
		if second < 15 { // the load changes after 7 s
			c.remote[1] = loadReport{permille: uint32(min(second/7, 1)), at: now}
		}
		if c.own(now); len(c.dueForForwarding()) > 0 {
			forwardedAt = append(forwardedAt, second)
		}
	}
	if want := []int{0, 5, 7, 12}; !slices.Equal(forwardedAt, want) || len(c.remote)+len(c.forwarded) > 0 {
		t.Errorf("forwarded at seconds %v, want %v; still cached: %v and %v", forwardedAt, want, c.remote, c.forwarded)
	}
}
