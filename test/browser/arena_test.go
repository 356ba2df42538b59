//go:build e2e

package browser

import (
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestArenaShowsAMoveInBothWindows(t *testing.T) {
	testenv.NeedTools(t, "node")
	w := newFixture(t, 1)
	w.startExample("backend", t.TempDir(), "node", "arena/backend.mjs")
	w.openExample("arena")
	// Coins and new players appear away from the edges, so only a move can paint the bottom left corner.
	w.Run(`
		const { left, bottom } = ann.field.getBoundingClientRect();
		ann.field.dispatchEvent(new ann.PointerEvent("pointermove", { clientX: left, clientY: bottom }));
		await untilBoth(({ field }) => field.getContext("2d").getImageData(2, field.height - 2, 1, 1).data[3] > 0);`, nil)
}
