// Quick match under a crowd, with backends as processes.

import assert from "node:assert/strict";
import { test } from "node:test";
import WebSocket from "ws";
import { issueToken } from "../../backend/backend.js";
import { connect } from "../../rooms/page/play.js";
import { startNode, until } from "../node.js";
import { delay } from "../stores.js";
import { Fleet } from "./typed-fleet.js";

const PLAYERS = 1000, ARRIVAL_MS = 10_000, SEATS = 16;

test("1,000 players who arrive within 10 s are all seated, and no room is overfilled, although the matchmaker's backend is killed", async (t) => {
  t.mock.method(console, "warn", () => {});
  const games = [], fleet = new Fleet(t, await startNode(), "typed-match-backend.js");
  t.after(() => Promise.all(games.map((game) => game.close())));
  await Promise.all([fleet.start(), fleet.start()]);

  const began = performance.now(), waits = [], seated = Promise.all(Array.from({ length: PLAYERS }, async (_, i) => {
    await delay(i * ARRIVAL_MS / PLAYERS);
    const game = await connect({ nodes: fleet.url, app: fleet.app, token: issueToken(fleet.secret, { user: `user${i}` }), WebSocket }), asked = performance.now();
    games.push(game);
    const room = await game.arena.match();
    waits.push(performance.now() - asked);
    return { user: game.user, room };
  }));
  await until(() => waits.length > PLAYERS / 4);
  await fleet.stop(await fleet.backendOf("arena-match"), "SIGKILL");

  const players = await seated, sizes = new Map(), finished = performance.now();
  await until(() => players.every(({ user, room }) => room.status === "connected" && room.state.online.includes(user)));
  for (const { room } of players) sizes.set(room.id, (sizes.get(room.id) ?? 0) + 1);
  t.diagnostic(`${sizes.size} rooms after ${Math.round(finished - began)} ms; the longest wait was ${Math.round(Math.max(...waits))} ms`);
  assert.ok(Math.max(...sizes.values(), ...players.map(({ room }) => room.state.most)) <= SEATS);
  assert.ok(sizes.size < 1.25 * PLAYERS / SEATS, `${sizes.size} rooms`);
});
