//go:build e2e

package store

import (
	"runtime/debug"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
)

// Rule 26.2: Fencing depends on the order of a room's deletions, and not on their time.
//
// Proves rule 26.1.
func TestNoStaleCommitIn100000HandOvers(t *testing.T) {
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector makes the coroutines too slow")
	}
	t.Parallel()
	inMemory := func() Bucket { return new(membucket.Bucket) }
	t.Run("prompt deletions", func(t *testing.T) { runRaces(t, 100_000, false, inMemory) })
	t.Run("lagging deletions", func(t *testing.T) { runRaces(t, 100_000, true, inMemory) })
}
