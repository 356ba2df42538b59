// A game whose matches loop forever in their first tick, unless the release is "good".
import { serve } from "../../../sdk/js/backend/backend.js";

const [nodes, secret, release] = process.argv.slice(2);

function tick() {
  if (release !== "good") for (;;) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
}

const backend = serve({ nodes, secret, plain: true, name: release, functionTimeout: 5000 }, {
  load(room) {
    if (room.name.startsWith("match:")) room.every(50, () => room.track("match.tick", tick));
  },
});
process.once("SIGTERM", () => backend.close().then(() => process.exit()));
