// Starts a node, PostgreSQL and a backend, and joins their typed rooms.

import { execFileSync } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { issueToken } from "@trunkline/backend";
import { connect } from "../../rooms/page/client.js";
import { LONG_GRACE } from "../../test/node.js";
import { importPeer } from "./import-peer.js";
import { startPostgres } from "./postgres.js";
/** @import { Options } from "@trunkline/backend" */
/** @import { Processes } from "./processes.js" */
/** @import { Join } from "./targets.js" */
/** @import { BackendConfig, Report } from "./trunkline-backend.js" */

/** @typedef {{ binary: string, sdk?: string, incremental: boolean, items: number, options?: Partial<Options> }} TrunklineConfig */

const BACKEND = fileURLToPath(new URL("trunkline-backend.js", import.meta.url));
const SDK = new URL("../../", import.meta.url).href;
const { WebSocket } = await importPeer("ws");

/** Starts a production node with one app, and returns its ports. @param {Processes} processes @param {string} binary @param {string} secret */
async function startNode(processes, binary, secret) {
  const { directory } = processes, portsFile = join(directory, "ports.json"), secretFile = join(directory, "secret");
  const addresses = ["client", "tunnel", "tcp", "udp", "admin", "node", "gossip"].map((port) => `--${port}-addr=127.0.0.1:0`);
  processes.start("node", binary, [
    "serve", "--data-dir=node", "--bind-addr=127.0.0.1", "--advertise-addr=127.0.0.1", "--tls=off", `--ports-file=${portsFile}`, LONG_GRACE, ...addresses,
  ]);
  const ports = await processes.waitFor("the node's ports", () => JSON.parse(readFileSync(portsFile, "utf8"))), admin = `http://${ports.admin[0]}`;
  await processes.waitFor("the node", async () => (await fetch(`${admin}/readyz`, { method: "HEAD" })).ok);

  writeFileSync(secretFile, secret, { mode: 0o600 });
  execFileSync(binary, ["apps", "create", "game", "--secret-file", secretFile, "--admin", admin], { env: { HOME: directory }, stdio: "pipe" });
  return { client: `http://${ports.client[0]}`, tunnel: ports.tunnel[0] };
}

/** @param {Processes} processes @param {TrunklineConfig} config */
export async function startTrunkline(processes, { binary, sdk = SDK, incremental, items, options }) {
  const secret = randomUUID(), app = createHash("sha256").update(secret).digest("hex");
  const [node, database] = await Promise.all([startNode(processes, binary, secret), startPostgres(processes)]);
  /** @type {BackendConfig} */
  const config = { sdk, database, incremental, items, options: { ...options, nodes: node.tunnel, secret } };
  const backend = processes.start("backend", process.execPath, ["--expose-gc", BACKEND, JSON.stringify(config)], { stdio: ["ignore", "pipe", "pipe", "ipc"] });
  processes.cleanups.push(() => backend.kill("SIGKILL")); // before its database stops

  /** @param {"report" | "collect"} message @returns {Promise<Report>} */
  async function ask(message) {
    backend.send(message);
    return (await once(backend, "message"))[0];
  }

  /** Returns a room's handle once its first view has arrived. @param {string} name */
  async function open(name) {
    const game = /** @type {any} */ (await connect({ nodes: node.client, app, token: issueToken(secret, { user: name }), WebSocket }));
    const room = game.game(name);
    processes.cleanups.push(() => room.close());
    await room.joined;
    return room;
  }

  /** @type {Join} */
  async function joinRoom(name) {
    const room = await open(name);
    await room.fill(items);
    return (id) => room.hit(id);
  }

  await processes.waitFor("the backend", () => /^serving$/m.test(processes.log));
  return { join: joinRoom, open, ask };
}
