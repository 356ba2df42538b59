//go:build e2e

package browser

import (
	"os"
	"path/filepath"
	"syscall"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// instrumentStore makes a match's commits hang if they start while the file stall-store exists.
func (p *starterProject) instrumentStore() {
	p.replace("server/main.ts", "serve(rooms, { store,", `import { existsSync, mkdirSync } from "node:fs";
		import { directoryBucket } from "@trunkline/backend";
		mkdirSync(".trunkline/rooms", { recursive: true });
		const bucket = directoryBucket(".trunkline/rooms"), stalls = (data) => existsSync("stall-store") && data.includes('"columns"');
		const create = (folder, name, data) => stalls(data) ? new Promise(() => {}) : bucket.create(folder, name, data);
		serve(rooms, { store: { ...bucket, create }, pauseAfter: 600_000,`)
}

// checkLostMoves shows two moves ahead of the store, and then loses the first one in a crash. It needs four discs on the board.
func (p *starterProject) checkLostMoves(first, second harness.StarterWindow) {
	p.save("stall-store", "")
	first.Drop(4, 3)
	second.Drop(5, 4)
	first.WaitDiscs(6)
	first.WaitUntil(`history.replaceState(null, ""), true`) // as if the tab was closed, so that nobody resends the move
	first.Reload()
	first.WaitDiscs(6)

	harness.Check(p.t, syscall.Kill(p.backendPID(), syscall.SIGSTOP))
	harness.Check(p.t, os.Remove(filepath.Join(p.dir, "stall-store")))
	harness.Check(p.t, syscall.Kill(p.backendPID(), syscall.SIGKILL))
	first.WaitDiscs(4)
	first.WaitText("h2", "Your turn")
	second.WaitDiscs(4)
	second.WaitUntil(`!history.state?.move && !$("#failure:popover-open") && $$(".board [aria-disabled=false]").length === 0`)
}
