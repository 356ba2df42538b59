// The backend of the Trunkline targets. Its argument is a BackendConfig as JSON, and it responds to each message with a Report.

import { z } from "zod";
import { importPeer } from "./import-peer.js";
import { ITEM_SIZE, hit, newItems } from "./workload.js";
/** @import { Bucket, Options } from "@trunkline/backend" */
/** @import { State } from "./workload.js" */

/** @typedef {{ sdk: string, database: string, incremental: boolean, items: number, options: Partial<Options> }} BackendConfig `sdk` is the URL of sdk/js */
/** The number of calls and of bytes written so far. @typedef {{ calls: number, bytes: number }} Totals */
/**
 * @typedef {object} Report
 * @property {number} rooms the number of loaded rooms
 * @property {number} memory heap and external bytes, after a garbage collection if the message was "collect"
 * @property {{ count: number, first?: Totals, last?: Totals }} fullStates how many were written, and the totals after two of them
 * @property {boolean} wroteDelta whether the last commit was a delta
 */

/** @type {BackendConfig} */
const { sdk, database, incremental, items, options } = JSON.parse(process.argv[2]);
/** @type {typeof import("../../backend/backend.js")} */
const { openPostgresPool, postgresBucket } = await import(`${sdk}backend/backend.js`);
/** @type {typeof import("../../backend/store/peek.js")} */
const { allowPeeks, createAndPeek } = await import(`${sdk}backend/store/peek.js`);
/** @type {typeof import("../../rooms/server/rooms.js")} */
const { Room, call, serve } = await import(`${sdk}rooms/server/rooms.js`);

const totals = { calls: 0, bytes: 0 };
/** @type {Report["fullStates"]} */
const fullStates = { count: 0 };
let wroteDelta = false;

class Game extends Room {
  static incremental = incremental;
  /** It starts empty, because a load would otherwise pay for a large initial state that it discards. @type {State} */
  state = { count: 0, items: [] };
  view() { return { count: this.state.count }; }
  fill = call(z.int(), (length) => void (this.state.items = newItems(length)));
  hit = call(z.int(), (id) => {
    totals.calls++;
    return hit(this.state, id);
  });
}

/** @param {Buffer} data */
function countWrite(data) {
  totals.bytes += data.length;
  if (data.length > items * ITEM_SIZE / 2) {
    wroteDelta = false;
    fullStates.count++;
    fullStates.last = { ...totals };
    fullStates.first ??= fullStates.last;
  } else if (data.toString("latin1", 0, 4) === "TRS3") {
    wroteDelta = true;
  }
}

/** @param {Bucket} bucket @returns {Bucket} */
function counting(bucket) {
  /** @type {(folder: string, name: string, data: Buffer, ...more: any[]) => ReturnType<typeof createAndPeek>} */
  const create = (folder, name, data, ...more) => {
    countWrite(data);
    return createAndPeek(bucket, folder, name, data, ...more);
  };
  /** @type {Bucket} */
  const wrapper = { ...bucket, create: async (folder, name, data) => (await create(folder, name, data)).created };
  allowPeeks(wrapper, create); // without it, each commit would take a second statement
  return wrapper;
}

const pool = openPostgresPool((await importPeer("pg")).default, database);
const backend = serve({ game: Game }, { ...options, store: counting(postgresBucket(pool)) });
await backend.ready;

process.on("message", (message) => {
  if (message === "collect") for (let i = 0; i < 2; i++) globalThis.gc?.(); // the second run frees the first one's buffers
  const { heapUsed, external } = process.memoryUsage();
  process.send?.({ rooms: backend.rooms.length, memory: heapUsed + external, fullStates, wroteDelta });
});
console.log("serving");
