// Starts workerd, and joins its Durable Objects.

import { once } from "node:events";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { importPeer } from "./import-peer.js";
import { freePort, probe, requireLoopbackOnly } from "./network.js";
/** @import { Processes } from "./processes.js" */
/** @import { Join } from "./targets.js" */

const CONFIG = fileURLToPath(new URL("workerd.capnp", import.meta.url));
const { WebSocket } = await importPeer("ws");

/** @param {Processes} processes @param {{ items: number, keyPerItem: boolean }} config @returns {Promise<Join>} */
export async function startWorkerd(processes, { items, keyPerItem }) {
  requireLoopbackOnly("workerd");
  const port = await freePort(), binary = createRequire(import.meta.url)("workerd").default;
  processes.start("workerd", binary, ["serve", CONFIG, "--directory-path", `data=${processes.directory}`, "--socket-addr", `http=127.0.0.1:${port}`]);
  await processes.waitFor("workerd", () => probe(port));

  return async (name) => {
    const socket = new WebSocket(`ws://127.0.0.1:${port}/${name}?items=${items}&keyPerItem=${keyPerItem}`, { perMessageDeflate: false });
    processes.cleanups.push(() => socket.terminate());
    await once(socket, "open");
    return (id) => new Promise((resolve) => {
      socket.once("message", (/** @type {Buffer} */ reply) => resolve(JSON.parse(String(reply)).count));
      socket.send(JSON.stringify({ id }));
    });
  };
}
