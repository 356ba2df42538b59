// Two players of typed-backend.mjs. They play some matches, and print one line of JSON for typed.go.

import { createRequire } from "node:module";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../sdk/js/rooms/page/client.js";

const MOVES = 3;
/** The pause before each step, in which the rooms finish what follows a commit. */
const PAUSE_MS = 900;

/** @type {{ URL: string, App: string, Tokens: string[], Matches: number }} */
const { URL: nodes, App: app, Tokens, Matches } = JSON.parse(process.env.WORLD_PLAYERS ?? "");
process.stdin.on("end", () => process.exit()).resume(); // the world has ended

const WebSocket = createRequire(new URL("../../../sdk/js/", import.meta.url))("ws");
const games = await Promise.all(Tokens.map((token) => connect({ nodes, app, token, WebSocket })));
const result = { Starts: [], Seen: [], Returns: [], Backends: [] };

/** Returns the nanoseconds since a result of `performance.now`. @param {number} time */
const since = (time) => Math.round(1e6 * (performance.now() - time));

async function playMatch() {
  await sleep(PAUSE_MS); // the previous commit must not delay this measurement
  const asked = performance.now(), id = await games[0].lobby().find();
  const [mine, theirs] = games.map((game) => game.match(id));
  await Promise.all([mine.joined, theirs.joined]);
  result.Starts.push(since(asked));

  for (let move = 1; move <= MOVES; move++) {
    await sleep(PAUSE_MS); // a player thinks between moves
    const began = performance.now();
    const seen = new Promise((resolve) => theirs.subscribe(() => theirs.state.moves === move && resolve(since(began))));
    result.Backends.push(await mine.move());
    result.Returns.push(since(began));
    result.Seen.push(await seen);
  }
}

await games[0].lobby().joined;
for (let match = 0; match < Matches; match++) await playMatch();
console.log(JSON.stringify(result));
