// Compares typed rooms with plain handlers that wait for their commit, and with Colyseus, which saves nothing.
//
//   node rooms.js [--rounds 5] [--duration MS] [--binary TRUNKLINE]
//
// Each round runs every row once, and one more round before them warms up the JIT compiler. The backends run with a directory in
// TMPDIR as their store, and with a store in memory, which leaves only the work of the SDK and the package.

import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { BINARY, LONG_GRACE, startBinary, until } from "../test/node.js";
import { joinColyseus, joinPlain, joinTyped } from "./rooms-clients.js";
import { UNITS, VIEWERS } from "./rooms-shared.js";
import { printTable, summarize } from "./tables.js";
/** @import { Usage } from "./rooms-server.js" */

/** @typedef {Awaited<ReturnType<typeof startServer>>} Server */
/** `rate` is in calls per second, and the server's usage is that of one call. @typedef {{ rate: number } & Usage} Speed */
/** The bytes that one change sends to its caller, and at most to another viewer. @typedef {{ caller: number, other: number }} Sizes */
/** @template Sample @typedef {{ labels: string[], measure: () => Promise<Sample>, samples: Sample[], baseline?: Row<Sample> }} Row */

const CLIENTS = { plain: joinPlain, typed: joinTyped, colyseus: joinColyseus };
const AT_ONCE = [1, 64];

const { values: options } = parseArgs({
  options: { rounds: { type: "string", default: "5" }, duration: { type: "string", default: "800" }, binary: { type: "string", default: BINARY } },
});
const node = await startBinary(options.binary, LONG_GRACE);

/**
 * Forks a server with an app of its own, which is killed when this process exits. It returns functions that join one of its rooms, and
 * that ask for its processor usage.
 * @param {keyof typeof CLIENTS} kind @param {"directory" | "memory"} [store]
 */
async function startServer(kind, store) {
  const secret = `secret of the ${kind} server with ${store}`;
  const folder = store === "directory" ? mkdtempSync(join(tmpdir(), "trunkline-rooms-")) : "";
  const child = fork(new URL("rooms-server.js", import.meta.url), [kind, node.tunnel, secret, folder]);
  child.on("exit", () => assert.fail(`the ${kind} server has ended`));
  process.prependListener("exit", () => { // before the node's end
    child.kill("SIGKILL");
    if (folder) rmSync(folder, { recursive: true, maxRetries: 3 });
  });

  const [port] = await once(child, "message"), url = port ? `http://127.0.0.1:${port}` : `http://${node.client}`;
  return {
    join: (/** @type {string} */ room, /** @type {string} */ user) => CLIENTS[kind]({ url, secret }, room, user),
    /** @returns {Promise<Usage>} */
    async usage() {
      child.send("usage");
      const [usage] = await once(child, "message");
      return usage;
    },
  };
}

/**
 * Repeats a call in `atOnce` parallel loops for --duration. Returns the number of calls, their rate, and the server's usage per call.
 * @param {Server} server @param {number} atOnce @param {() => Promise<void>} call
 */
async function repeat(server, atOnce, call) {
  const before = await server.usage(), start = performance.now(), end = start + Number(options.duration);
  let calls = 0;
  await Promise.all(Array.from({ length: atOnce }, async () => {
    for (; performance.now() < end; calls++) await call();
  }));
  const rate = calls / (performance.now() - start) * 1000, after = await server.usage();
  return { calls, rate, total: (after.total - before.total) / calls, own: (after.own - before.own) / calls };
}

/**
 * Joins a server's counter room, and returns a function that measures calls to it, a given number at once, and checks each result.
 * @param {Server} server
 */
async function counterOf(server) {
  const client = await server.join("counter", VIEWERS[0]);
  let count = 0;
  return (/** @type {number} */ atOnce) => repeat(server, atOnce, async () => {
    const expected = ++count;
    assert.equal(await client.call("add", { by: 1 }), expected);
  });
}

/**
 * Joins all viewers to a world, and returns a function that measures moves of one unit at a time: their speed, and the bytes that each
 * sends to the viewers. It waits until all viewers see the last move.
 * @param {Server} server @param {string} kind
 */
async function worldOf(server, kind) {
  const viewers = await Promise.all(VIEWERS.map((user) => server.join(kind, user))), [caller] = viewers;
  const countBytes = () => viewers.map(({ received }) => received?.bytes ?? NaN);
  let unit = 1;
  return async () => {
    const before = countBytes();
    const { calls, ...speed } = await repeat(server, 1, async () => {
      unit = (unit + 2) % UNITS;
      await caller.call("move", unit);
    });
    await until(() => viewers.every((viewer) => viewer.xOf?.(unit) === caller.xOf?.(unit)));
    const [toCaller, ...toOthers] = countBytes().map((bytes, i) => (bytes - before[i]) / calls);
    return { ...speed, caller: toCaller, other: Math.max(...toOthers) };
  };
}

/** @template Sample @param {string[]} labels @param {() => Promise<Sample>} measure @param {Row<Sample>} [baseline] @returns {Row<Sample>} */
const rowOf = (labels, measure, baseline) => ({ labels, measure, baseline, samples: [] });

/** @type {Row<Speed>[]} */
const callRows = [];
/** @type {Row<Speed & Sizes>[]} */
const changeRows = [];
for (const store of /** @type {const} */ (["directory", "memory"])) {
  const [plain, typed] = await Promise.all([startServer("plain", store), startServer("typed", store)]);
  const [callPlain, callTyped] = await Promise.all([counterOf(plain), counterOf(typed)]);
  for (const atOnce of AT_ONCE) {
    const baseline = rowOf(["plain handlers", store, String(atOnce)], () => callPlain(atOnce));
    callRows.push(baseline, rowOf(["typed room", store, String(atOnce)], () => callTyped(atOnce), baseline));
  }
  changeRows.push(
    rowOf(["plain handlers", store], await worldOf(plain, "world")),
    rowOf(["typed room", store], await worldOf(typed, "world")),
    rowOf(["typed room with a filter", store], await worldOf(typed, "filtered")),
  );
}
const callColyseus = await counterOf(await startServer("colyseus"));
for (const atOnce of AT_ONCE) callRows.push(rowOf(["Colyseus", "none", String(atOnce)], () => callColyseus(atOnce)));

for (let round = 0; round <= Number(options.rounds); round++) {
  console.error(round ? `round ${round} of ${options.rounds}` : "warming up");
  /** @type {Row<any>[]} */
  const rows = [...callRows, ...changeRows];
  for (const { measure, samples } of round % 2 ? rows : rows.toReversed()) {
    const sample = await measure();
    if (round) samples.push(sample);
  }
}

printTable(["server", "store", "at once", "calls/s", "ratio to plain handlers", "CPU µs per call"], callRows.map(({ labels, samples, baseline }) => [
  ...labels,
  summarize(samples.map(({ rate }) => rate)),
  baseline ? summarize(samples.map(({ rate }, round) => rate / baseline.samples[round].rate)) : "",
  summarize(samples.map(({ total }) => total)),
]));
printTable(["backend", "store", "bytes to the caller", "bytes to another", "own CPU ms", "all CPU ms"], changeRows.map(({ labels, samples }) => [
  ...labels,
  summarize(samples.map(({ caller }) => caller)),
  summarize(samples.map(({ other }) => other)),
  summarize(samples.map(({ own }) => own / 1000)),
  summarize(samples.map(({ total }) => total / 1000)),
]));
process.exit();
