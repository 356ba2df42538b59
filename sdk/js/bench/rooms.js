// Compares typed rooms with plain handlers that wait for their commit, and with Colyseus, which saves nothing.
//
//   node rooms.js [--rounds 7] [--duration MS] [--binary TRUNKLINE]
//
// Each round runs every row once, and one more round before them warms up the JIT compiler. The store is a directory in TMPDIR.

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

/** @typedef {Awaited<ReturnType<typeof startServer>>} Server */
/** `rate` is in calls per second, and `micros` is the server's processor time for each. @typedef {{ rate: number, micros: number }} Speed */
/** The bytes that one change sends to its caller, and at most to another viewer. @typedef {{ caller: number, other: number }} Sizes */
/** @template Sample @typedef {{ name: string, measure: () => Promise<Sample>, samples: Sample[], baseline?: Row<Sample> }} Row */

const { values: options } = parseArgs({
  options: { rounds: { type: "string", default: "7" }, duration: { type: "string", default: "1000" }, binary: { type: "string", default: BINARY } },
});
const node = await startBinary(options.binary, LONG_GRACE);

/** Each server has a process and an app of its own. @param {string} kind @param {typeof joinTyped} joinRoom */
async function startServer(kind, joinRoom) {
  const secret = `secret of the ${kind} server`, folder = mkdtempSync(join(tmpdir(), "trunkline-rooms-"));
  const child = fork(new URL("rooms-server.js", import.meta.url), [kind, node.tunnel, secret, folder]);
  child.on("exit", () => assert.fail(`the ${kind} server has ended`));
  process.on("exit", () => {
    child.kill("SIGKILL");
    rmSync(folder, { recursive: true, maxRetries: 3 });
  });

  const [port] = await once(child, "message"), url = port ? `http://127.0.0.1:${port}` : `http://${node.client}`;
  return {
    join: (/** @type {string} */ room, /** @type {string} */ user) => joinRoom({ url, secret }, room, user),
    /** @returns {Promise<number>} */
    async cpuMicros() {
      child.send("cpu");
      const [micros] = await once(child, "message");
      return micros;
    },
  };
}

/** Keeps some calls open for the duration. @param {Server} server @param {number} atOnce @param {() => Promise<void>} call */
async function repeat(server, atOnce, call) {
  const cpuBefore = await server.cpuMicros(), start = performance.now(), end = start + Number(options.duration);
  let calls = 0;
  await Promise.all(Array.from({ length: atOnce }, async () => {
    for (; performance.now() < end; calls++) await call();
  }));
  const rate = calls / (performance.now() - start) * 1000;
  return { calls, rate, micros: (await server.cpuMicros() - cpuBefore) / calls };
}

/** Returns a function that measures calls to a counter, and checks each result. @param {Server} server */
async function counterOf(server) {
  const client = await server.join("counter", VIEWERS[0]);
  let count = 0;
  return (/** @type {number} */ atOnce) => repeat(server, atOnce, async () => {
    const expected = ++count;
    assert.equal(await client.call("add", { by: 1 }), expected);
  });
}

/** Returns a function that measures moves of one unit at a time, and checks that all viewers see the last. @param {Server} server @param {string} kind */
async function worldOf(server, kind) {
  const viewers = await Promise.all(VIEWERS.map((user) => server.join(kind, user))), [caller] = viewers;
  const countBytes = () => viewers.map(({ received }) => received?.bytes ?? NaN);
  let unit = 1;
  return async () => {
    const before = countBytes();
    const { calls, rate, micros } = await repeat(server, 1, async () => {
      unit = (unit + 2) % UNITS;
      await caller.call("move", unit);
    });
    await until(() => viewers.every((viewer) => viewer.xOf?.(unit) === caller.xOf?.(unit)));
    const [toCaller, ...toOthers] = countBytes().map((bytes, i) => (bytes - before[i]) / calls);
    return { rate, micros, caller: toCaller, other: Math.max(...toOthers) };
  };
}

/** @template Sample @param {string} name @param {() => Promise<Sample>} measure @param {Row<Sample>} [baseline] @returns {Row<Sample>} */
const rowOf = (name, measure, baseline) => ({ name, measure, baseline, samples: [] });

/** Returns the median and the range. @param {number[]} values */
function summarize(values) {
  const sorted = values.toSorted((a, b) => a - b), show = (/** @type {number} */ value) => value.toLocaleString("en", { maximumSignificantDigits: 3 });
  return `${show(sorted[sorted.length >> 1])} (${show(sorted[0])}–${show(sorted[sorted.length - 1])})`;
}

/**
 * @template Sample @param {string} title @param {Row<Sample>[]} rows
 * @param {Record<string, (sample: Sample, baseline: Sample) => number>} columns each gets the baseline's sample of the same round
 */
function printTable(title, rows, columns) {
  const printLine = (/** @type {string[]} */ cells) => console.log(`| ${cells.join(" | ")} |`);
  printLine([title, ...Object.keys(columns)]);
  console.log("|---".repeat(Object.keys(columns).length + 1) + "|");
  for (const { name, samples, baseline } of rows) {
    const valuesOf = (/** @type {typeof columns[string]} */ column) => samples.map((sample, round) => column(sample, baseline?.samples[round] ?? sample));
    printLine([name, ...Object.values(columns).map((column) => summarize(valuesOf(column)))]);
  }
  console.log();
}

const [plain, typed, colyseus] = await Promise.all([startServer("plain", joinPlain), startServer("typed", joinTyped), startServer("colyseus", joinColyseus)]);
const [plainCounter, typedCounter, colyseusCounter] = await Promise.all([plain, typed, colyseus].map(counterOf));

/** @type {Row<Speed>[]} */
const callRows = [1, 64].flatMap((atOnce) => {
  const baseline = rowOf(`plain handlers, ${atOnce}`, () => plainCounter(atOnce));
  return [baseline, rowOf(`typed room, ${atOnce}`, () => typedCounter(atOnce), baseline), rowOf(`Colyseus, ${atOnce}`, () => colyseusCounter(atOnce), baseline)];
});
const plainWorld = rowOf("plain handlers", await worldOf(plain, "world"));
/** @type {Row<Speed & Sizes>[]} */
const changeRows = [
  plainWorld,
  rowOf("typed room, whose view is its state", await worldOf(typed, "world"), plainWorld),
  rowOf("typed room, whose view filters for each user", await worldOf(typed, "filtered"), plainWorld),
];

for (let round = 0; round <= Number(options.rounds); round++) {
  console.error(round ? `round ${round} of ${options.rounds}` : "warming up");
  /** @type {Row<any>[]} */
  const rows = [...callRows, ...changeRows];
  for (const { measure, samples } of round % 2 ? rows : rows.toReversed()) {
    const sample = await measure();
    if (round) samples.push(sample);
  }
}

printTable("server, and calls at once", callRows, {
  "calls/s": ({ rate }) => rate,
  "ratio to plain handlers": ({ rate }, baseline) => rate / baseline.rate,
  "server's CPU µs per call": ({ micros }) => micros,
});
printTable("one field in 100 KB", changeRows, {
  "bytes to the caller": ({ caller }) => caller,
  "bytes to another viewer": ({ other }) => other,
  "backend's CPU ms": ({ micros }) => micros / 1000,
  "of which beyond plain handlers": ({ micros }, baseline) => (micros - baseline.micros) / 1000,
});
process.exit();
