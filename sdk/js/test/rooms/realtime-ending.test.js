// A real-time room runs the ticks that a crash has undone, even if its players have left.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RealtimeRoom, Room } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { gatedBucket, start, when } from "../typed.js";

class Board extends Room {
  state = { results: [] };
  view() { return this.state.results; }
  add(players) { this.state.results.push(players); }
}

/** Its match ends with the fifth tick on each backend, once the test allows that. */
const matchWith = (control) => class extends RealtimeRoom {
  state = { players: [], isOver: false };
  #ticks = 0;
  constructor() {
    super();
    control.loaded++;
  }
  [Symbol.dispose]() { control.loaded--; }
  join() { this.state.players.push(this.user); }
  leave() {
    control.left.push(this.user);
    this.state.players = this.state.players.filter((user) => user !== this.user);
  }
  view() { return this.state; }
  tick() {
    control.ticks++;
    if (!control.mayEnd || this.state.isOver || ++this.#ticks < 5) return;
    this.state.isOver = true;
    this.post(Board).add(this.state.players);
  }
};

/** Plays a match until its players see the end, which the store never gets. */
async function playToTheEnd(t) {
  const control = { mayEnd: false, left: [], ticks: 0, loaded: 0 }, store = gatedBucket('"isOver":true');
  const game = await start(t, { match: matchWith(control), board: Board }, { store, manualTicks: false, rejoinWait: 3000, releaseAfter: 4000, pauseAfter: 60_000 });
  const players = [];
  for (const user of ["ann", "bob"]) {
    players.push(game.as(user).match("1"));
    await players.at(-1).joined;
  }
  await game.do("match", "1", () => {});
  await until(async () => (await game.stored("match:1"))?.online.length === 2);
  const held = store.hold();
  control.mayEnd = true;
  await Promise.all([held, ...players.map((player) => when(player, () => player.state.isOver))]);
  store.forget();
  control.mayEnd = false;
  return { game, players, control };
}

async function checkResult(game, control) {
  const board = game.as("cat").board();
  control.left = [];
  control.mayEnd = true;
  await until(() => board.state?.length && control.left.length === 2);
  assert.deepEqual([board.state, control.left.sort()], [[["ann", "bob"]], ["ann", "bob"]]);
}

// A real-time match reaches its end after a crash, even if no player returns.
test("the cluster loads a crashed match that everyone has left, which ticks before their leave", async (t) => {
  const { game, players, control } = await playToTheEnd(t);
  await Promise.all(players.map((player) => player.close()));
  await game.app.crash();
  await checkResult(game, control);
  await until(() => control.loaded === 1); // the crashed backend never unloads its room
});

test("players who return after a crash and leave at once stay online for the lost ticks", async (t) => {
  const { game, players, control } = await playToTheEnd(t);
  await game.app.crash();
  await Promise.all(players.map((player) => player.close()));
  await checkResult(game, control);
});

test("a match that has ended normally never ticks again, and only players from before a crash stay online after they leave", async (t) => {
  const control = { mayEnd: true, left: [], ticks: 0, loaded: 0 };
  const game = await start(t, { match: matchWith(control), board: Board }, { manualTicks: false, rejoinWait: 25_000 });
  async function visit(user) {
    const player = game.as(user).match("1");
    await player.joined;
    await player.close();
    await until(async () => !(await game.stored("match:1")).online.includes(user) && control.left.includes(user));
  }

  await visit("ann");
  control.ticks = 0;
  await game.app.crash();
  await game.do("match", "1", () => sleep(200));
  assert.equal(control.ticks, 0);

  await game.as("bob").match("1").joined;
  await until(async () => (await game.stored("match:1")).online.length);
  await game.app.crash();
  await visit("cat");
  assert.deepEqual(control.left, ["ann", "cat"]);
});
