package edge

import (
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/internal/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// A backend ignores a check that it does not know, so a rollout would wait for its answer.
func TestOnlyABackendThatAnswersEveryCheckIsAskedForThem(t *testing.T) {
	for flags, want := range map[string]bool{"": false, "\x00": false, string(rune(wire.PingDryRuns)): true} {
		withNode(t, nil, func(w *testNode) {
			tun := newFakeTunnel(tunnel.Native)
			tun.features, tun.respondsToProbes = wire.FeatureSave, true
			w.attach(tun, "secret", "game")
			tun.onNotice = func(n tunnel.Notice) {
				go func() {
					tun.calls <- func(s tunnel.Sink) {
						s.Noticed(tunnel.Checked{Number: n.(tunnel.AskCheck).Number, Body: []byte(flags)})
					}
				}()
			}
			tun.onProbe = synctest.Wait

			can, err := w.r.owner.Abilities(w.ctx, w.r.owner.Backends()[0])
			if err != nil || !can.Saves || can.Checks != want {
				t.Errorf("with the flags %q: got %+v and %v", flags, can, err)
			}
		})
	}
}
