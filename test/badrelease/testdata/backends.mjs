// Runs backends of the JavaScript SDK on the clock and the network of the Go test. js_backend_test.go describes the messages.

import { run, send } from "../../jsbubble/bubble.mjs";
import { setTimeout as sleep } from "node:timers/promises";
import { format } from "node:util";
import { serve } from "../../../sdk/js/backend/backend.js";
import { game } from "./game.mjs";
/** @import { Backend, Bucket } from "../../../sdk/js/backend/backend.js" */
/** @import { Bug } from "./game.mjs" */

/** @typedef {{ Name: string, Secret: string, Bug: Bug }} Release */

const WRITE_MS = 20;

Error.stackTraceLimit = 0; // thousands of traces would cost seconds

/** @type {Backend[]} */
const backends = [];
/** The store of each secret. @type {Map<string, Bucket>} */
const stores = new Map();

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
function start(ID, { Name: name, Secret: secret, Bug: bug }) {
  const store = stores.get(secret) ?? memoryBucket();
  stores.set(secret, store);

  const write = (/** @type {unknown[]} */ ...parts) => send({ Type: "log", ID, Text: format(...parts) });
  const log = { info: write, warn: write, error: write };
  const handlers = game(bug, () => send({ Type: "hit", ID }));
  backends[ID] = serve({ nodes: "10.0.0.1:7147", plain: true, secret, name, store, log }, handlers);
}

await run((/** @type {{ ID: number, Release?: Release }} */ { ID, Release }) => {
  if (Release) start(ID, Release);
  else void backends[ID].close().then(() => send({ Type: "stopped", ID }));
});
