// Starts Rivet's runner and engine, and joins their actors.

import { fileURLToPath } from "node:url";
import { importPeer } from "./import-peer.js";
import { requireLoopbackOnly } from "./network.js";
/** @import { Processes } from "./processes.js" */
/** @import { Join } from "./targets.js" */

const ACTOR = fileURLToPath(new URL("rivet-actor.js", import.meta.url));
const ENGINE = "http://127.0.0.1:6420";

export function checkRivet() {
  requireLoopbackOnly("Rivet");
}

/** @param {Processes} processes @param {{ items: number }} config @returns {Promise<Join>} */
export async function startRivet(processes, { items }) {
  checkRivet();
  const env = {
    RIVET__TELEMETRY__ENABLED: "false",
    RIVETKIT_ENGINE_AUTO_DOWNLOAD: "0",
    RIVET_ENGINE_BINARY_PATH: (await importPeer("@rivetkit/engine-cli")).getEnginePath(),
    RIVETKIT_STORAGE_PATH: processes.directory,
  };
  processes.start("runner", process.execPath, [ACTOR], { env, childrenName: "engine" });
  await processes.waitFor("Rivet", () => /^serving$/m.test(processes.log));

  const client = (await importPeer("rivetkit/client")).createClient(ENGINE);
  processes.cleanups.push(() => client.dispose());
  return async (name) => {
    const room = client.game.getOrCreate([name]).connect();
    await room.fill(items);
    return (id) => room.hit(id);
  };
}
