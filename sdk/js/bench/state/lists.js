// Times game code that works on long lists and large maps, with a usual size and ten times that. Usage: lists.js [JOB...]

import { apply } from "../../rooms/shared/patch.js";
import { median, printTable, show } from "../tables.js";
import { ROOT } from "./releases.js";
import { timed, useManyShapes } from "./rows.js";
import { importSDK } from "./sdk.js";
/** @import { Workload } from "./workloads.js" */

/** @typedef {{ id: string, score: number, name: string }} Player */
/** `run` gets the players, and the ID of one of them. @typedef {{ name: string, isMap?: true, writes?: true, run: (players: any, id: string) => unknown }} Job */

const SIZES = [1000, 10_000], SAMPLES = 3, SAMPLE_MS = 25;

/** @param {Player} a @param {Player} b */
const byScore = (a, b) => b.score - a.score;
/** @param {Player} player */
const isEven = (player) => player.score % 2 === 0;
/** @param {Player[]} players */
function reshuffle(players) {
  for (const player of players) player.score = (player.score * 31 + 7) % 100_003;
}

/** @type {Job[]} */
const JOBS = [
  { name: "list-sum", run: (/** @type {Player[]} */ list) => list.reduce((sum, { score }) => sum + score, 0) },
  { name: "list-find", run: (/** @type {Player[]} */ list, id) => list.find((player) => player.id === id) },
  { name: "list-filter", run: (list) => list.filter(isEven) },
  { name: "list-top", run: (list) => list.toSorted(byScore).slice(0, 10) },
  { name: "list-sort", writes: true, run: (list) => (reshuffle(list), list.sort(byScore)) },
  { name: "list-change-all", writes: true, run: reshuffle },
  { name: "map-get", isMap: true, run: (map, id) => map[id] },
  { name: "map-filter", isMap: true, run: (map) => Object.values(map).filter(isEven) },
  { name: "map-top", isMap: true, run: (map) => Object.values(map).sort(byScore).slice(0, 10) },
  { name: "map-replace-one", isMap: true, writes: true, run: (map, id) => map[id] = { ...map[id], score: map[id].score + 1 } },
  { name: "map-change-all", isMap: true, writes: true, run: (map) => reshuffle(Object.values(map)) },
];

/** In a view, the job follows a change of one player. A job that writes runs in the call instead, and the view has all players. @param {Job} job @param {number} size */
function workloadsOf({ isMap, writes, run }, size) {
  const indexOf = (/** @type {number} */ i) => i * 7919 % size, idOf = (/** @type {number} */ i) => `user${indexOf(i)}`;
  function state() {
    const list = Array.from({ length: size }, (_, i) => ({ id: `user${i}`, score: i * 7919 % 100_003, name: "x".repeat(60) }));
    return { count: 0, players: isMap ? Object.fromEntries(list.map((player) => [player.id, player])) : list };
  }
  /** @type {Workload} */
  const inFunction = { state, view: ({ count }) => ({ count }), change: (room, i) => void run(room.players, idOf(room.count = i)) };
  /** @type {Workload} */
  const inView = writes ? { ...inFunction, view: ({ players }) => players } : {
    state,
    view: ({ players, count }) => run(players, idOf(count)),
    change: (room, i) => void room.players[isMap ? idOf(room.count = i) : indexOf(room.count = i)].score++,
  };
  return { inFunction, inView };
}

const sdk = await importSDK({ root: ROOT, lobby: "" });
await useManyShapes(sdk);

/** Includes the commit, and the client's work to update its view. @param {Workload} workload */
async function call(workload) {
  const room = sdk.open(workload), session = await room.join("ann");
  await room.commit();
  let { view } = session.last;
  return async () => {
    await room.call(session, "change");
    await room.commit();
    const message = session.last;
    view = message.view ?? apply(view, message.patches ?? []);
  };
}

/** @param {Workload} workload */
async function tick(workload) {
  const room = sdk.openRealtime(workload);
  await room.join("ann", true);
  await room.commit();
  return () => room.step();
}

/** @param {Workload} workload */
function plain({ state, change }) {
  const room = state();
  let i = 0;
  return async () => change(room, i++);
}

/** @type {Record<string, (workloads: ReturnType<typeof workloadsOf>) => Promise<() => Promise<unknown>>>} */
const PLACES = {
  "plain objects": async ({ inFunction }) => plain(inFunction),
  "call": ({ inFunction }) => call(inFunction),
  "view": ({ inView }) => call(inView),
  "tick": ({ inFunction }) => tick(inFunction),
  "real-time view": ({ inView }) => tick(inView),
};

const wanted = process.argv.slice(2), lines = [];
for (const job of JOBS.filter(({ name }) => !wanted.length || wanted.includes(name))) {
  const line = [job.name];
  for (const prepare of Object.values(PLACES)) {
    const times = [];
    for (const size of SIZES) {
      const sample = timed(await prepare(workloadsOf(job, size)), SAMPLE_MS), samples = [];
      await sample();
      while (samples.length < SAMPLES) samples.push(await sample());
      times.push(show(median(samples)));
    }
    line.push(times.join(" → "));
  }
  console.error(line.join(" | "));
  lines.push(line);
}
console.log(`CPU ms with ${SIZES.map(show).join(" → ")} players, median of ${SAMPLES} samples.\n`);
printTable(["", ...Object.keys(PLACES)], lines);
process.exit();
