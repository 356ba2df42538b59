// Compares the calls per second of one backend process and of several, which share the rooms of one node.
//
//   node processes.js [--processes 2] [--rooms 16] [--rounds 5] [--duration MS] [--binary TRUNKLINE]
//
// Each room has one player, who keeps CALLS_PER_ROOM calls in flight. The stores are in memory, so that a database does not limit the
// result. The node and the players run on the same cores as the backends. One more round before the others warms up the JIT compiler.

import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { issueToken } from "@trunkline/backend";
import { connect } from "../rooms/page/client.js";
import { BINARY, LONG_GRACE, startBinary } from "../test/node.js";
import { importPeer } from "./rooms-shared.js";
import { printTable, summarize } from "./tables.js";

/** `micros` is the backends' CPU time per call. @typedef {{ rate: number, micros: number }} Sample */

const CALLS_PER_ROOM = 4;
const CALLS = { add: "trivial", simulate: "1 ms of game code" };

const { values: options } = parseArgs({
  options: {
    processes: { type: "string", default: "2" }, rooms: { type: "string", default: "16" }, rounds: { type: "string", default: "5" },
    duration: { type: "string", default: "2000" }, binary: { type: "string", default: BINARY },
  },
});
const { WebSocket } = await importPeer("ws");
const node = await startBinary(options.binary, LONG_GRACE);

/** Forks a backend, and returns a function that asks for its rooms and its CPU time. @param {string} secret */
async function startBackend(secret) {
  const child = fork(new URL("processes-backend.js", import.meta.url), [node.tunnel, secret]);
  child.on("exit", () => assert.fail("a backend has exited"));
  process.prependListener("exit", () => child.kill("SIGKILL")); // before the node stops
  await once(child, "message");
  return async () => {
    child.send("usage");
    return /** @type {{ rooms: number, micros: number }} */ ((await once(child, "message"))[0]);
  };
}

/** Starts an app with its backends and players, and returns a function that measures one of CALLS. @param {number} processes */
async function startApp(processes) {
  const secret = `secret of the app with ${processes} processes`, app = createHash("sha256").update(secret).digest("hex");
  const backends = await Promise.all(Array.from({ length: processes }, () => startBackend(secret)));
  const usage = () => Promise.all(backends.map((ask) => ask()));
  const totalMicros = async () => (await usage()).reduce((sum, { micros }) => sum + micros, 0);

  /** @type {{ room: any, count: number }[]} */
  const players = [];
  for (let i = 0; i < Number(options.rooms); i++) {
    const token = issueToken(secret, { user: `player${i}` });
    const game = /** @type {any} */ (await connect({ nodes: `http://${node.client}`, app, token, WebSocket })), room = game.counter(String(i));
    await room.joined;
    players.push({ room, count: 0 });
  }
  console.error(`rooms per process: ${(await usage()).map(({ rooms }) => rooms).join(", ")}`);

  /** @param {string} name @returns {Promise<Sample>} */
  return async (name) => {
    const before = await totalMicros(), start = performance.now(), end = start + Number(options.duration);
    let calls = 0;
    await Promise.all(players.flatMap((player) => Array.from({ length: CALLS_PER_ROOM }, async () => {
      for (; performance.now() < end; calls++) {
        const expected = ++player.count;
        assert.equal(await player.room[name](), expected);
      }
    })));
    return { rate: calls / (performance.now() - start) * 1000, micros: (await totalMicros() - before) / calls };
  };
}

const counts = [1, Number(options.processes)];
assert.ok(Number.isInteger(counts[1]) && counts[1] > 1, "--processes must be 2 or more");
const apps = [await startApp(counts[0]), await startApp(counts[1])];
const rows = Object.entries(CALLS).flatMap(([name, label]) => apps.map((measure, i) => ({
  label, processes: counts[i], measure: () => measure(name), samples: /** @type {Sample[]} */ ([]),
})));

for (let round = 0; round <= Number(options.rounds); round++) {
  console.error(round ? `round ${round} of ${options.rounds}` : `warming up on ${availableParallelism()} cores`);
  for (const { measure, samples } of round % 2 ? rows : rows.toReversed()) {
    const sample = await measure();
    if (round) samples.push(sample);
  }
}

printTable(["call", "processes", "calls/s", "ratio to one process", "backends' CPU µs per call"], rows.map(({ label, processes, samples }, i) => [
  label,
  String(processes),
  summarize(samples.map(({ rate }) => rate)),
  processes > 1 ? summarize(samples.map(({ rate }, round) => rate / rows[i - 1].samples[round].rate)) : "",
  summarize(samples.map(({ micros }) => micros)),
]));
process.exit();
