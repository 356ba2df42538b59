// Measures the time that one result costs the backend of the leaderboard in examples/teams.
//
//   node leaderboard.js [--players 50000] [--rounds 7] [--binary TRUNKLINE]
//
// Each result changes four players, comes from a new match, and has a commit of its own to a directory. One player watches the
// leaderboard. The matches run in another process, so their cost is left out.

import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { createHash, randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { issueToken } from "@trunkline/backend";
import { build } from "esbuild";
import { connect } from "../rooms/page/client.js";
import { connectServer } from "../rooms/server/server-client.js";
import { BINARY, LONG_GRACE, startBinary } from "../test/node.js";
import { importPeer } from "./rooms-shared.js";
import { printTable, summarize } from "./tables.js";

/** As many matches as a room remembers fill the leaderboard. */
const PAST_MATCHES = 4096, RESULTS_PER_ROUND = 200, PARALLEL = 16;
const SECRET = "dev-secret";

const { values: options } = parseArgs({
  options: { players: { type: "string", default: "50000" }, rounds: { type: "string", default: "7" }, binary: { type: "string", default: BINARY } },
});
const players = Number(options.players), node = await startBinary(options.binary, LONG_GRACE);
const directory = join(node.dir, "rooms"), module = join(node.dir, "ladder.mjs");
mkdirSync(directory);
await build({
  entryPoints: [fileURLToPath(new URL("../../../examples/teams/server/ladder.ts", import.meta.url))], outfile: module, bundle: true, platform: "node", format: "esm",
  plugins: [{
    name: "sdk",
    setup: (bundler) => bundler.onResolve({ filter: /^@trunkline\/rooms$/ }, () => ({ path: import.meta.resolve("../rooms/server/rooms.js"), external: true })),
  }],
});

/** Forks a backend, and returns a function that asks for its rooms and its CPU time. @param {number} capacity */
async function startBackend(capacity) {
  const child = fork(new URL("leaderboard-backend.js", import.meta.url), [node.tunnel, directory, pathToFileURL(module).href, String(capacity)]);
  child.on("exit", () => assert.fail("a backend has exited"));
  process.prependListener("exit", () => child.kill("SIGKILL")); // before the node stops
  await once(child, "message");
  return async () => {
    child.send("usage");
    return /** @type {{ rooms: number, cpu: number, busy: number }} */ ((await once(child, "message"))[0]);
  };
}

/** @param {number} index */
const member = (index) => ({ user: `player-${String(index % players).padStart(15, "0")}`, name: `Player ${index % players}` });
/** The winners and the losers. @param {number[]} indexes */
const resultOf = (indexes) => [indexes.slice(0, 2).map(member), indexes.slice(2).map(member)];

const usage = await startBackend(1);
const address = { nodes: `http://${node.client}`, app: createHash("sha256").update(SECRET).digest("hex") };
const { WebSocket } = await importPeer("ws");
const game = /** @type {any} */ (await connect({ ...address, token: issueToken(SECRET, { user: member(0).user }), WebSocket })), ladder = game.ladder();
await ladder.joined;
await startBackend(1_000_000);
const server = /** @type {any} */ (connectServer({ ...address, secret: SECRET }));

let matches = 0, entered = 0;
/** @param {unknown[][]} results */
const play = (results) => server.match(String(matches++)).report(results);

/** Lets the watching player win, which shows when the result is committed. */
async function winAndWait() {
  const wins = ladder.state.me?.wins ?? 0;
  await play([resultOf([0, ...Array.from({ length: 3 }, () => randomInt(1, players))])]);
  while ((ladder.state.me?.wins ?? 0) <= wins) await new Promise((resolve) => {
    const stop = ladder.subscribe(() => resolve(stop()));
  });
}

console.error(`entering ${players} players`);
await Promise.all(Array.from({ length: PARALLEL }, async () => {
  while (matches < PAST_MATCHES) {
    const results = [];
    while (entered < players * (matches + 1) / PAST_MATCHES) results.push(resultOf([entered++, entered++, entered++, entered++]));
    await play(results.length ? results : [resultOf([1, 2, 3, 4])]);
  }
}));

/** @type {{ busy: number, cpu: number }[]} */
const samples = [];
for (let round = 0; round <= Number(options.rounds); round++) {
  const before = await usage();
  for (let i = 0; i < RESULTS_PER_ROUND; i++) await winAndWait();
  const after = await usage();
  assert.equal(after.rooms, 1, "the leaderboard must have its backend to itself");
  if (round) samples.push({ busy: after.busy - before.busy, cpu: after.cpu - before.cpu }); // the first round warms up
}
const perResult = (/** @type {"busy" | "cpu"} */ field) => summarize(samples.map((sample) => sample[field] / RESULTS_PER_ROUND));
printTable(["players", "event loop ms per result", "CPU ms per result, with all threads"], [[String(players), perResult("busy"), perResult("cpu")]]);
process.exit();
