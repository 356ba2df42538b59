// Starts the node that all tests of a process share, and asks it about an app's backends. Each test has its own app on it.

import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { realSleep } from "./timers.js";
import { waitAtMost } from "../network/nodes.js";
/** @import { Socket } from "node:net" */

/** Ports on 127.0.0.1. @typedef {{ client: number, tunnel: number, tcp: number, admin: number }} Ports */

export const HOST = "127.0.0.1";
const START_MS = 30_000;
const POLL_MS = 5;

/** @type {Promise<Ports> | undefined} */
let running;

/**
 * Starts the node unless it is running, and resolves with its ports. It rejects if the node fails, or is not ready after START_MS. The node
 * ends with this process, and does not keep it alive.
 */
export function sharedNode() {
  running ??= startNode();
  return running;
}

/** @returns {Promise<Ports>} */
async function startNode() {
  const script = join(dirname(fileURLToPath(import.meta.url)), "keeper.js");
  const env = { ...process.env, NODE_OPTIONS: "" }; // the keeper must not wait for a debugger
  const keeper = spawn(process.execPath, [script], { env, stdio: ["pipe", "pipe", "ignore"], windowsHide: true });

  /** @type {Promise<{ error?: string } & Partial<Record<keyof Ports, string[]>>>} */
  const reported = new Promise((resolve) => {
    createInterface(keeper.stdout).once("line", (line) => resolve(JSON.parse(line)));
    keeper.on("error", (error) => resolve({ error: error.message }));
    keeper.on("close", (status) => {
      running = undefined;
      resolve({ error: `${script} has ended with status ${status}` });
    });
  });

  const result = await waitAtMost(START_MS, reported) ?? { error: `it is not ready after ${START_MS} ms` };
  keeper.unref();
  for (const pipe of [keeper.stdin, keeper.stdout]) /** @type {Socket} */ (pipe).unref();
  if (result.error) {
    keeper.stdin.destroy();
    throw new Error(`start a Trunkline node: ${result.error}`);
  }

  const port = (/** @type {keyof Ports} */ name) => Number(result[name]?.[0].split(":")[1]);
  return { client: port("client"), tunnel: port("tunnel"), tcp: port("tcp"), admin: port("admin") };
}

/**
 * Polls the node's admin API, and resolves when it lists no connected backend of an app.
 * @param {Ports} ports @param {string} app
 */
export async function awaitNoTunnel(ports, app) {
  for (;;) {
    if (!await connectedBackend(ports, app)) return;
    await realSleep(POLL_MS);
  }
}

/** @param {Ports} ports @param {string} app */
async function connectedBackend(ports, app) {
  const response = await fetch(`http://${HOST}:${ports.admin}/v1/backends?app=${app}`);
  if (!response.ok) throw new Error(`list the node's backends: status ${response.status}`);
  const { backends } = /** @type {{ backends?: { backend: number, connected: boolean }[] }} */ (await response.json());
  return backends?.find((backend) => backend.connected);
}

/**
 * Runs one of a rollout's checks on an app's connected backend, and waits for the result. admin/checks.go describes both objects.
 * @param {Ports} ports @param {string} app @param {object} request
 * @returns {Promise<{ outcome: string, failedHandler?: string, failures?: { handler: string, function?: string }[] }>}
 */
export async function checkBackend(ports, app, request) {
  const backend = await connectedBackend(ports, app);
  const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ id: randomInt(2 ** 47), ...request }) };
  for (;;) {
    const response = await fetch(`http://${HOST}:${ports.admin}/v1/backends/${backend?.backend}/check`, init);
    if (!response.ok) throw new Error(`check the backend: status ${response.status}: ${await response.text()}`);
    const result = await response.json();
    if (result.outcome !== "pending") return result;
  }
}
