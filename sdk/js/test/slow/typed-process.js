// What the backends of typed-fleet.js share.

import { appendFileSync } from "node:fs";
import { serve } from "../../rooms/server/rooms.js";

/** Records an outside effect, which survives a kill and which no rollback takes back. */
export function note(room, event, details) {
  appendFileSync(process.env.JOURNAL, `${JSON.stringify({ room, event, backend: process.env.BACKEND_NAME, at: Date.now(), ...details })}\n`);
}

export async function serveInFleet(rooms, options) {
  process.on("disconnect", () => process.exit());
  await serve(rooms, { log: { info() {}, warn() {}, error() {} }, ...options }).ready;
  process.send("ready");
}
