//go:build e2e

package real

import (
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Proves rule 38.7.
func TestRoomWhoseTickThrowsReachesAHealthyBackend(t *testing.T) {
	t.Parallel()
	node := harness.NewServe(t).Start()
	forEachLanguage(t, func(t *testing.T, language string) {
		app := harness.NewApp("canary")
		backends := harmlessBackend{Tunnel: node.Tunnel, Secrets: []string{app.Secret}, Dir: t.TempDir(), Version: "2"}
		canary := backends.start(t, language, "throws")
		player := joinHarmless(t, node, app, sdk.ClientConfig{Room: "match"})
		harness.WaitFor(t, "the canary's tick", func() bool { return canary.ticks[0].Load() > 0 })
		backends.Version = "1"
		healthy := backends.start(t, language, "")
		harness.WaitFor(t, "the healthy backend's ticks", func() bool { return healthy.ticks[0].Load() > 10 })
		player.SendText(t, "question")
		player.Expect(t, "answer")
	})
}
