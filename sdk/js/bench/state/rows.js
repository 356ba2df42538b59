// What each row of the benchmark measures.

import { setImmediate as nextTurn } from "node:timers/promises";
import * as workloads from "./workloads.js";
/** @import { SDK } from "./sdk.js" */
/** @import { Workload } from "./workloads.js" */

/** Takes one sample. @typedef {() => Promise<number>} Sampler */
/** @typedef {{ name: string, title: string, unit: string, prepare: (sdk: SDK) => Promise<Sampler> }} Row */

/** The minimum CPU time of a sample. */
const SAMPLE_MS = 200;
const PLAYERS = 400;

function cpuMillis() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** Returns a sampler of a step's CPU time, which includes garbage collection. @param {() => Promise<unknown>} step @returns {Sampler} */
export const timed = (step, millis = SAMPLE_MS) => async () => {
  const start = cpuMillis();
  let count = 0;
  while (cpuMillis() - start < millis) {
    for (const end = count + 1 + (count >> 3); count < end; count++) await step(); // batches keep the clock's cost out of short steps
  }
  return (cpuMillis() - start) / count;
};

/** Opens a room with one client, and checks that its call succeeds. @param {SDK} sdk @param {Workload} workload @param {Buffer} [saved] */
async function start(sdk, workload, saved) {
  const room = sdk.open(workload, saved), session = await room.join("ann"), change = () => room.call(session, "change");
  await change();
  await room.commit();
  const reply = session.last.replies?.at(-1);
  if (!reply || reply.refused) throw new Error(`the call did not succeed: ${JSON.stringify(reply)}`);
  return { room, change };
}

/** A backend has objects of many shapes, which slows down generic code. @param {SDK} sdk */
export async function useManyShapes(sdk) {
  for (let shape = 0; shape < 12; shape++) {
    const { room, change } = await start(sdk, workloads.shaped(shape));
    for (let i = 0; i < 60; i++) await change().then(() => room.commit());
  }
}

/** @param {Workload} workload @returns {Row["prepare"]} */
const callAlone = (workload) => async (sdk) => {
  const { room, change } = await start(sdk, workload);
  return timed(() => change().then(() => room.skipCommit()));
};

/** @param {Workload} workload @returns {Row["prepare"]} */
const callAndCommit = (workload) => async (sdk) => {
  const { room, change } = await start(sdk, workload);
  return timed(() => change().then(() => room.commit()));
};

/** The workload's first tick must move entity 20 to x = 1. @param {Workload} workload @returns {Row["prepare"]} */
const tick = (workload) => async (sdk) => {
  const room = sdk.openRealtime(workload);
  await room.join("ann");
  await room.tick();
  if (!String(await room.commit()).includes('{"id":20,"x":1,')) throw new Error("the tick did not run");
  return timed(() => room.tick().then(() => room.skipCommit()));
};

/** @param {Workload} workload @param {number} players @returns {Row["prepare"]} */
const tickAndFrames = (workload, players) => async (sdk) => {
  const room = sdk.openRealtime(workload);
  for (let i = 0; i < players; i++) await room.join(String(i), true);
  await room.commit();
  return timed(() => room.step().then(nextTurn)); // a WeakRef is cheaper within one turn
};

/** All players call, and share a commit. @param {Workload} workload @param {number} players @returns {Row["prepare"]} */
const callers = (workload, players) => async (sdk) => {
  const { room } = await start(sdk, workload);
  while (room.sessions.length < players) await room.join(`user${room.sessions.length}`);
  return timed(async () => {
    for (const session of room.sessions) await room.call(session, "change");
    await room.commit();
  });
};

/** Fills a lobby, in which one player after another then goes offline or comes back. @type {Row["prepare"]} */
async function lobby(sdk) {
  const room = await sdk.openLobby();
  /** @type {{ match: unknown, user: string, online: boolean }[]} */
  const players = [];
  for (let i = 0; i < PLAYERS; i++) await room.join(`user${i}`);
  await room.commit();

  for (const [i, session] of room.sessions.entries()) {
    /** @param {string} name */
    const getMatch = (name) => room.call(session, name).then(() => room.commit()).then(() => session.last.replies?.[0].value);
    const match = await getMatch(i % 40 ? "find" : "invite");
    if (!match) throw new Error(`${session.user} got no match`);
    players.push({ match, user: session.user, online: true });
  }

  let changes = 0;
  return timed(async () => {
    const player = players[changes++ * 7 % PLAYERS];
    player.online = !player.online;
    await room.receive("setOnline", player.match, player.user, player.online);
    await room.commit();
  });
}

/** A stored room of 10 MB, whose class has a small initial state. @param {SDK} sdk */
async function storedRoom(sdk) {
  const content = await sdk.open(workloads.large).commit();
  const saved = typeof content === "string" ? Buffer.from(content) : content.toBuffer();
  return { saved, workload: { ...workloads.large, state: () => ({ count: 0, items: [] }) } };
}

async function usedMegabytes() {
  if (!globalThis.gc) throw new Error("measuring memory needs node --expose-gc");
  for (let pass = 0; pass < 2; pass++) await nextTurn().then(() => globalThis.gc?.()); // buffers are freed after their collection
  const { heapUsed, external } = process.memoryUsage();
  return (heapUsed + external) / 1e6;
}

/** @type {Row["prepare"]} */
async function load(sdk) {
  const { saved, workload } = await storedRoom(sdk);
  return timed(() => start(sdk, workload, saved));
}

/** @type {Row["prepare"]} */
async function memory(sdk) {
  const { saved, workload } = await storedRoom(sdk), loaded = [];
  return async () => {
    const before = await usedMegabytes();
    loaded.push(await start(sdk, workload, saved));
    return await usedMegabytes() - before;
  };
}

/** @type {Row[]} */
export const ROWS = [
  { name: "move", title: "a small move, call only", unit: "ms", prepare: callAlone(workloads.move) },
  { name: "sort", title: "sort a leaderboard of 1,000, call only", unit: "ms", prepare: callAlone(workloads.sort) },
  { name: "grid", title: "create and edit a 100 × 100 map, call only", unit: "ms", prepare: callAlone(workloads.grid) },
  { name: "append", title: "`log = [...log, x]` 3,000 times, call only", unit: "ms", prepare: callAlone(workloads.append) },
  { name: "push-shift", title: "`push` and `shift` on 10,000 items", unit: "ms", prepare: callAndCommit(workloads.pushShift) },
  { name: "filter", title: "`filter` on 10,000 items", unit: "ms", prepare: callAndCommit(workloads.filter) },
  { name: "map", title: "`map` on 10,000 items", unit: "ms", prepare: callAndCommit(workloads.map) },
  { name: "scan", title: "a scan of 10,000 items", unit: "ms", prepare: callAndCommit(workloads.scan) },
  { name: "alias", title: "one of 10,000 items in a second place", unit: "ms", prepare: callAndCommit(workloads.alias) },
  { name: "tick", title: "a tick that moves 500 entities and adds 20", unit: "ms", prepare: tick(workloads.shooter) },
  { name: "world", title: "a tick that moves 2,000 entities with nested parts", unit: "ms", prepare: tick(workloads.world) },
  { name: "match", title: "a tick and its frames for 4 players", unit: "ms", prepare: tickAndFrames(workloads.match, 4) },
  { name: "fog", title: "a tick and 50 views of 21 × 21 numbers", unit: "ms", prepare: tickAndFrames(workloads.fogOfNumbers, 50) },
  { name: "fog-objects", title: "a tick and 50 views of 21 × 21 objects", unit: "ms", prepare: tickAndFrames(workloads.fogOfObjects, 50) },
  { name: "callers", title: "100 players who each make a small move", unit: "ms", prepare: callers({ ...workloads.move, view: (state) => state }, 100) },
  { name: "lobby", title: `a change in the starter's lobby with ${PLAYERS} players`, unit: "ms", prepare: lobby },
  { name: "load", title: "load a 10 MB room and commit one call", unit: "ms", prepare: load },
  { name: "memory", title: "memory of that room", unit: "MB", prepare: memory },
];
