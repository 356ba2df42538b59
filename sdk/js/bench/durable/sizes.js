// Measures one large room on PostgreSQL: the bytes written per change, call latency, load time and memory.

import assert from "node:assert/strict";
import { printTable, quantile, show, summarize } from "../tables.js";
import { Caller, orTimeout } from "./caller.js";
import { withProcesses } from "./processes.js";
import { startTrunkline } from "./trunkline.js";
/** @import { Processes } from "./processes.js" */
/** @import { Target } from "./targets.js" */

/** @typedef {{ name: string, label: string, items: number }} Size */
/** @typedef {{ binary: string, warmup: number, sizeDuration: number, loads: number }} SizeSettings */

/** @type {Size[]} */
export const SIZES = [{ name: "1MB", label: "1 MB", items: 10_000 }, { name: "10MB", label: "10 MB", items: 100_000 }];
const QUICK_RELEASE = { rejoinWait: 100, releaseAfter: 200 };
const BURST_MS = 250;

/** One room, which its only client loads and unloads. */
class LargeRoom {
  /** @type {any} */
  #handle;

  /** @param {Processes} processes @param {Awaited<ReturnType<typeof startTrunkline>>} server @param {number} items */
  constructor(processes, server, items) {
    this.processes = processes;
    this.server = server;
    this.caller = new Caller((id) => this.#handle.hit(id), items);
  }

  async create() {
    await this.load();
    await this.#handle.fill(this.caller.items);
  }

  /** Returns the milliseconds from the join to the first view. */
  async load() {
    const start = performance.now();
    this.#handle = await orTimeout("a join", 0, this.server.open("large"));
    const elapsed = performance.now() - start;
    assert.equal(this.#handle.state.count, this.caller.count);
    return elapsed;
  }

  async unload() {
    this.#handle.close();
    await this.processes.waitFor("the room to unload", async () => !(await this.server.ask("report")).rooms);
  }

  /** @param {number} ms */
  callFor(ms) {
    return orTimeout("a call", ms, this.caller.callUntil(performance.now() + ms));
  }
}

/** Calls for at least the given time, and until the room has written a full state. @param {LargeRoom} room @param {number} ms */
async function measureChanges(room, ms) {
  const readFullStates = async () => (await room.server.ask("report")).fullStates, before = await readFullStates();
  let latencies = await room.callFor(ms);
  while ((await readFullStates()).count === before.count) latencies = latencies.concat(await room.callFor(BURST_MS));

  // Counting from one full state to another gives compactions their exact share.
  const { first, last } = await readFullStates();
  assert(first && last);
  return { latencies, bytes: (last.bytes - first.bytes) / (last.calls - first.calls) };
}

/** @param {Processes} processes @param {number} items @param {NonNullable<Target["backend"]>} backend @param {SizeSettings} settings */
async function measureRoom(processes, items, backend, { binary, warmup, sizeDuration, loads }) {
  const server = await startTrunkline(processes, { binary, ...backend, items, options: QUICK_RELEASE }), room = new LargeRoom(processes, server, items);
  await room.create();
  await room.callFor(warmup);
  const changes = await measureChanges(room, sizeDuration), loadTimes = [];

  while (loadTimes.length < loads) {
    await room.unload();
    const { wroteDelta } = await server.ask("report"), elapsed = await room.load();
    if (wroteDelta === backend.incremental) loadTimes.push(elapsed); // the last commit may have been a compaction
    await room.callFor(BURST_MS);
  }

  const loaded = await server.ask("collect");
  await room.unload();
  return { ...changes, loadTimes, memory: loaded.memory - (await server.ask("collect")).memory };
}

/** Measures each size with each Trunkline target, and prints the table. @param {Size[]} sizes @param {Target[]} targets @param {SizeSettings} settings */
export async function compareSizes(sizes, targets, settings) {
  const lines = [];
  for (const size of sizes) {
    for (const { label, backend } of targets) {
      if (!backend) continue;
      console.error(`one room of ${size.label}, ${label}`);
      const { bytes, latencies, loadTimes, memory } = await withProcesses((processes) => measureRoom(processes, size.items, backend, settings));
      const percentiles = [0.5, 0.99, 1].map((share) => show(quantile(latencies, share)));
      lines.push([size.label, label, String(latencies.length), show(bytes / 1e3), ...percentiles, summarize(loadTimes), show(memory / 1e6)]);
    }
  }
  if (lines.length) printTable(["room", "server", "calls", "KB written per call", "p50 ms", "p99 ms", "max ms", "load ms", "memory MB"], lines);
}
