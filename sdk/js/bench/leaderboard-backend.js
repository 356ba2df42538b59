// A backend of leaderboard.js. The arguments are the node's tunnel address, the store's directory, the module of the leaderboard, and the
// backend's capacity. It sends a message when it is ready, and responds to each later one with its rooms, and its CPU and event loop time.

import { performance } from "node:perf_hooks";
import { directoryBucket } from "@trunkline/backend";
import { Room, serve } from "../rooms/server/rooms.js";

const [nodes, directory, module, capacity] = process.argv.slice(2);
const { Ladder } = await import(module);

class Match extends Room {
  state = {};

  /** @param {unknown[][]} results */
  report(results) {
    const ladder = /** @type {any} */ (this.post(Ladder));
    for (const teams of results) ladder.record(...teams);
  }
}

const options = { nodes, secret: "dev-secret", store: directoryBucket(directory), capacity: Number(capacity), log: { ...console, info() {} } };
const backend = serve({ ladder: Ladder, match: Match }, options);
await backend.ready;
process.on("disconnect", () => process.exit());
process.on("message", () => {
  const { user, system } = process.cpuUsage();
  process.send?.({ rooms: backend.rooms.length, cpu: (user + system) / 1000, busy: performance.eventLoopUtilization().active });
});
process.send?.("ready");
