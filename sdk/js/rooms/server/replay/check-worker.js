// The thread in which checkRelease replays. It announces each function first, so that its parent can name one that never returns.

import { Socket } from "node:net";
import { parentPort, workerData } from "node:worker_threads";
import { splitName } from "../../shared/protocol.js";
import { kindsOf } from "../host/kind.js";
import { Replay } from "./replay.js";
/** @import { Job, Progress } from "./check.js" */

// With production's keys, a function that calls an outside service would repeat what it did for a real player.
let connects = 0;
Socket.prototype.connect = function () {
  connects++;
  setImmediate(() => this.destroy(new Error("a replay has no network")));
  return Object.assign(this, { connecting: true });
};

const { module, variables, functionTimeout, isLive } = workerData;
Object.assign(process.env, variables); // Node has started, so they affect only the game's code
const game = await import(module), { rooms } = game;
if (!rooms) throw new TypeError(`replay: ${module} does not export rooms`);
const kinds = isLive ? [] : kindsOf(rooms).filter(({ recording }) => recording);
const untested = new Set(kinds.flatMap((kind) => kind.clientFunctions.map((name) => `${kind.name}.${name}`)));
const report = (/** @type {Progress} */ progress) => parentPort?.postMessage(progress);

/** @param {Job} job */
async function check({ recording, until, end, restarts }) {
  const where = { recording: recording.id, room: recording.room }, { kind } = splitName(recording.room);
  if (typeof rooms[kind] !== "function") {
    return report({ verdict: "differs", finding: { ...where, position: 0, function: kind, reason: "the game no longer has this kind" } });
  }

  /** @type {Replay} */
  const replay = new (isLive ? game.Replay : Replay)(rooms, recording, { functionTimeout, checkViews: true });
  let ran = 0;
  for (const [position, { function: name }] of replay.timeline.slice(0, end).entries()) {
    if (Date.now() >= until) break;
    report({ starts: { ...where, position, function: name }, ran });
    const before = connects, played = await replay.step();
    if (!played) break;
    if (restarts.has(position)) await replay.close();
    for (const each of replay.covered) if (untested.delete(each)) report({ covered: each });

    const { verdict, user, reason = "", error } = played, fails = "error" in played;
    const caveat = connects > before ? "it needs the network, which a replay lacks" : played.caveat, stack = error instanceof Error ? error.stack : undefined;
    ran = verdict === "skipped" ? 0 : 1;
    if (fails || caveat || verdict === "differs") report({ verdict, finding: { ...where, position, function: played.function, user, reason, stack, fails, caveat } });
  }
  report({ ran, isCut: replay.position < replay.timeline.length });
  await replay.close();
}

process.on("unhandledRejection", () => {}); // as in a backend, a function's stray promise does not end the others
parentPort?.on("message", (job) => check(job).then(() => report({ isDone: true }), (error) => queueMicrotask(() => {
  throw error;
})));
report({ kinds: kinds.map(({ name }) => name), untested: [...untested] });
