// A real-time room that keeps being loaded without players, as when its own code crashes each backend, in fake time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RealtimeRoom } from "../../rooms/server/rooms.js";
import { World, pass } from "../realtime.js";

/** `crash` loads the room from the store, which gets only the commits that the room asks for. It returns the functions that run before the next. */
async function abandonMatch(t) {
  const ran = new Set(), world = new World(t, class extends RealtimeRoom {
    view() { return 0; }
    tick() { ran.add("tick"); }
    leave() { ran.add(`leave ${this.user}`); }
  });
  await world.join("ann");
  let saved = world.save();
  world.sessions.length = 0;

  async function crash(uptime) {
    const commits = world.hurriedCommits;
    await world.replaceBackend(saved, 100);
    ran.clear();
    if (world.hurriedCommits > commits) saved = world.save();
    await pass(uptime);
    return [...ran];
  }
  return { world, ran, crash };
}

// A room whose `tick` or `leave` crashes its backends stops running them once its players have gone.
test("a match that no player returns to ticks on three backends, runs only leave on the fourth, and then waits for a player", async (t) => {
  const { world, ran, crash } = await abandonMatch(t), runs = [];
  for (let i = 0; i < 6; i++) runs.push(await crash(15_000));
  assert.deepEqual(runs, [...Array(3).fill(["tick", "leave ann"]), ["leave ann"], [], []]);

  await world.join("bob");
  await pass(15_000);
  assert.deepEqual([[...ran], JSON.parse(world.save()).recoveries], [["tick", "leave ann"], undefined]);
});

test("a recovered match ticks once the store has counted the attempt, or a player has come", async (t) => {
  const { world, ran, crash } = await abandonMatch(t);
  world.commitTime = 2000;
  assert.deepEqual([await crash(1900), await crash(2100), await crash(100)], [[], ["tick"], []]);
  await world.join("ann");
  await pass(100);
  assert.deepEqual([...ran], ["tick"]);
});

test("a match whose player returns each time ticks on after any number of crashes", async (t) => {
  let ticks = 0;
  const world = new World(t, class extends RealtimeRoom {
    view() { return 0; }
    tick() { ticks++; }
  });
  await world.join("ann");
  for (let i = 0; i < 6; i++) {
    await world.replaceBackend(world.save(), 100);
    await pass(200);
  }
  world.sessions.length = 0;
  await world.replaceBackend(world.save(), 100);
  ticks = 0;
  await pass(1000);
  assert.ok(ticks >= 19, `${ticks} ticks`);
});
