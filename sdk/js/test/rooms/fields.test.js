// The fields of a room beside `state`.

import assert from "node:assert/strict";
import * as path from "node:path";
import { test } from "node:test";
import { z } from "zod";
import { Room, handlersOf } from "../../rooms/server/rooms.js";
import { loadAlone } from "../typed.js";

class World {
  steps = 0;
}

// Data in a public field beside `state` is never lost silently.
test("a write to a public field fails at any depth, and names the fix", async () => {
  const room = loadAlone(class Quiz extends Room {
    count = 0;
    scores = { ann: { answers: [] } };
    seen = new Set();
    byUser = new Map([["ann", { score: 0 }]]);
  });
  const writes = [
    (quiz) => quiz.count++, (quiz) => quiz.scores.bob = 1, (quiz) => delete quiz.scores.ann, (quiz) => quiz.scores.ann.answers.push(1),
    (quiz) => quiz.seen.add("ann"), (quiz) => quiz.byUser.clear(), (quiz) => quiz.byUser.get("ann").score++,
  ];
  for (const write of writes) {
    for (const run of [room.run, room.tick]) await assert.rejects(run(write), /\(count, scores, seen, byUser\) are read-only: keep data in state.*#private/);
  }
  assert.deepEqual(await room.run(({ scores, byUser }) => [scores, [...byUser]]), { value: [{ ann: { answers: [] } }, [["ann", { score: 0 }]]] });
});

test("a class whose public field has an instance of its own is rejected at startup", () => {
  assert.throws(() => handlersOf({ a: class Rink extends Room { world = new World(); } }), /Rink\.world is an instance of World.*#private/);
  assert.throws(() => handlersOf({ a: class Rink extends Room { map = { cells: new Uint8Array(1) }; } }), /Rink\.map\.cells is an instance of Uint8Array/);
});

test("private fields, schemas and the services that all rooms share keep working", async () => {
  const pool = new World(), cache = new Map(), logger = { lines: [], info(line) { this.lines.push(line); } };
  const room = loadAlone(class extends Room {
    #world = new World();
    services = { pool, cache, logger, path };
    name = z.string().regex(/a/);
    word = /\w/g;
    step() {
      this.services.pool.steps++;
      this.services.cache.set(1, 2);
      this.services.logger.info(this.name.parse("a"));
      return [++this.#world.steps, this.word.test("a")];
    }
  });
  assert.deepEqual(await room.tick((object) => object.step()), { value: [1, true] });
  assert.deepEqual([pool.steps, cache.size, logger.lines], [1, 1, ["a"]]);
});

test("a write through a part of the state that an earlier call has kept fails, but a read works", async () => {
  const room = loadAlone(class Fight extends Room {
    state = { boss: { life: 9, loot: ["axe"] } };
  });
  let boss;
  await room.run(({ state }) => void (boss = state.boss));
  const writes = [() => boss.life--, () => delete boss.life, () => boss.loot.push("bow"), () => boss.loot.pop(), () => boss.loot.splice(0, 1)];
  for (const write of writes) {
    for (const run of [room.run, room.tick]) await assert.rejects(run(write), /reference to state\.boss(\.loot)? was kept from an earlier function/);
  }
  assert.deepEqual(await room.run(() => [boss.life, boss.loot.map(String)]), { value: [9, ["axe"]] });
});
