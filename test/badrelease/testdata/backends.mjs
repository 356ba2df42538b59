// Runs backends of the JavaScript SDK on the clock and the network of the Go test. js_backend_test.go describes the turns and their events.

import { createInterface } from "node:readline";
import { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { format } from "node:util";
import { serve } from "../../../sdk/js/backend/backend.js";
import { Dialer } from "../../../sdk/js/backend/dial.js";
import { advance, idle, nextDue } from "./clock.mjs";
import { game } from "./game.mjs";
/** @import { Backend, Bucket } from "../../../sdk/js/backend/backend.js" */
/** @import { Bug } from "./game.mjs" */

/** @typedef {{ Name: string, Secret: string, RetryPosts: boolean, Bug: Bug }} Release */
/** @typedef {{ Type: string, ID: number, Data?: string, Text?: string, Release?: Release }} TurnEvent */

const WRITE_MS = 20;

Error.stackTraceLimit = 0; // thousands of traces would cost seconds

/** What this turn has done. @type {TurnEvent[]} */
const events = [];
/** @type {Backend[]} */
const backends = [];
/** @type {Duplex[]} */
const sockets = [];
/** The store of each secret. @type {Map<string, Bucket>} */
const stores = new Map();

Dialer.prototype.dial = async (origin, _, signal) => {
  const ID = sockets.length;
  const socket = new Duplex({
    signal,
    allowHalfOpen: false,
    read() {},
    write(chunk, _, done) {
      events.push({ Type: "data", ID, Data: chunk.toString("base64") });
      done();
    },
    final(done) {
      events.push({ Type: "close", ID });
      done();
    },
    destroy(error, done) {
      events.push({ Type: "close", ID });
      done(error);
    },
  });

  sockets.push(socket.on("error", () => {}));
  events.push({ Type: "dial", ID });
  return { socket, remote: origin.address };
};

/** @returns {Bucket} */
function memoryBucket() {
  /** @type {Map<string, Map<string, Buffer>>} */
  const folders = new Map();
  return {
    async create(folder, name, data) {
      await sleep(WRITE_MS);
      const files = folders.get(folder) ?? new Map();
      if (files.has(name)) return false;
      folders.set(folder, files.set(name, Buffer.from(data)));
      return true;
    },
    read: async (folder, name) => folders.get(folder)?.get(name),
    list: async (folder) => [...folders.get(folder)?.keys() ?? []],
    delete: async (folder, name) => void folders.get(folder)?.delete(name),
  };
}

/** @param {number} ID @param {Release} release */
function start(ID, { Name: name, Secret: secret, RetryPosts: retryPosts, Bug: bug }) {
  const store = stores.get(secret) ?? memoryBucket();
  stores.set(secret, store);

  const write = (/** @type {unknown[]} */ ...parts) => events.push({ Type: "log", ID, Text: format(...parts) });
  const log = { info: write, warn: write, error: write };
  const handlers = game(bug, () => events.push({ Type: "hit", ID }));
  backends[ID] = serve({ nodes: "10.0.0.1:7147", plain: true, secret, name, store, retryPosts, log }, handlers);
}

/** @param {TurnEvent} event */
function handle({ Type, ID, Data = "", Release }) {
  if (Release) start(ID, Release);
  else if (Type === "stop") void backends[ID].close().then(() => events.push({ Type: "stopped", ID }));
  else if (Type === "data") sockets[ID].push(Buffer.from(Data, "base64"));
  else if (Type === "close") sockets[ID].push(null);
}

for await (const line of createInterface(process.stdin)) {
  const turn = JSON.parse(line);
  await advance(turn.Time);
  turn.Events?.forEach(handle);
  await idle();
  process.stdout.write(`${JSON.stringify({ Time: nextDue(), Events: events.splice(0) })}\n`);
}
