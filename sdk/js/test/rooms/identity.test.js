// The objects on which ticks run stay the same, so that a game can keep references to them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room, refuse } from "../../rooms/server/rooms.js";
import { loadAlone, seeded } from "../typed.js";

const WALL = { hits: [] };

class Pitch extends Room {
  state = { balls: [{ id: 1, x: 0 }, { id: 2, x: 0 }], cars: { ann: { id: 3, x: 0, load: [] } } };
}

const objectsIn = (value) => typeof value === "object" && value ? [value, ...Object.values(value).flatMap(objectsIn)] : [];
const entitiesIn = (state) => objectsIn(state).filter(({ id }) => id);

/** Each changes a state, given a random number and a new entity. */
const EDITS = [
  (state, n) => entitiesIn(state).forEach((entity) => entity.x += entity.id % 3 === n % 3 ? 1 : 0),
  (state, n, entity) => state.balls.splice(n % 4, 0, entity),
  (state, n, entity) => state.cars[`k${n % 3}`] = Object.assign(entity, { load: [] }),
  (state, n) => state.balls.splice(n % 8, 1),
  (state, n) => delete state.cars[`k${n % 3}`],
  (state, n) => state.balls = state.balls.filter(({ id }) => id % 7 !== n % 7),
  (state) => state.balls.reverse(),
  (state) => state.balls.sort((a, b) => a.x - b.x),
  (state) => state.balls.length && state.cars.ann.load.push(state.balls.shift()),
  (state) => state.balls = [...state.cars.ann.load.splice(0), ...state.balls],
  (state) => state.cars = Object.fromEntries(Object.entries(state.cars).reverse()),
  (state) => (delete state.cars.ann.x, state.cars.ann.x = 0),
];
const FAILURES = [() => refuse("no"), () => assert.fail("a bug"), (state) => void (state.cars.ann.x = NaN)];

// An entity stays the same object in every tick, whatever failed functions and calls do in between.
test("random ticks, calls and failures keep each entity's object", async () => {
  for (let seed = 0; seed < 30; seed++) {
    const random = seeded(seed), below = (end) => Math.floor(random() * end), room = loadAlone(Pitch), kept = new Map();
    let expected = new Pitch().state;
    for (let step = 0; step < 40; step++) {
      const engine = below(2) ? "tick" : "run", fail = FAILURES[below(2 * FAILURES.length)], added = [];
      const edits = Array.from({ length: 3 }, (_, i) => [EDITS[below(EDITS.length)], below(99), 10 * (step + 1) + i]);
      function change(state) {
        for (const [edit, n, id] of edits) {
          added.push({ id, x: 0 });
          edit(state, n, added.at(-1));
        }
        return fail?.(state);
      }

      await room[engine](({ state }) => change(state)).catch((error) => assert.ok(fail, error));
      if (engine === "tick") for (const entity of added) kept.set(entity.id, entity);
      if (!fail) change(expected = structuredClone(expected));
      if (below(3) === 0) continue; // several calls may come between two ticks

      await room.tick(({ state }) => {
        assert.equal(JSON.stringify(state), JSON.stringify(expected), `seed ${seed}, step ${step}`);
        for (const entity of entitiesIn(state)) {
          assert.equal(entity, kept.get(entity.id) ?? entity, `seed ${seed}, step ${step}`);
          kept.set(entity.id, entity);
        }
      });
      assert.equal(JSON.stringify(room.state), JSON.stringify(expected));
    }
  }
});

test("a write through a kept object reaches the state, even after a call has replaced the root or given it a second place", async () => {
  const room = loadAlone(Pitch);
  let ball;
  await room.tick(({ state }) => void ([ball] = state.balls));
  await room.run((object) => void (object.state = { ...object.state, held: object.state.balls[0] }));
  await assert.rejects(room.tick(() => void ball.x++), /state\.balls\[0\] and state\.held are the same object/);
  await room.run(({ state }) => void (state.balls = []));
  await room.tick(() => void ball.x++);
  assert.deepEqual(room.state.held, { id: 1, x: 1 });
});

// A tick may create a body before it fails.
test("an entity keeps its object if the first tick that sees it fails", async () => {
  for (const fail of FAILURES) {
    const room = loadAlone(Pitch);
    let ball;
    await room.tick(({ state }) => ([ball] = state.balls, fail(state))).catch(() => {});
    await room.run(({ state }) => void state.balls.reverse());
    await room.tick(() => void ball.x++);
    assert.deepEqual(room.state.balls, [{ id: 2, x: 0 }, { id: 1, x: 1 }]);
  }
});

test("a failed tick's writes are undone even if it has frozen an object, or written beside a list's items or to a prototype", async () => {
  const room = loadAlone(Pitch), long = Array(100).fill(0);
  await room.run(({ state }) => void (state.long = long));
  await room.tick(({ state }) => {
    state.balls.push = state.long.push = state.long[2 ** 31] = 1;
    state.balls[0]["__proto__"] = { isAdmin: true };
    Object.freeze(Object.assign(state.cars.ann, { x: 9, wall: WALL })).wall.hits.push("secret");
    return refuse("no");
  });
  const { value } = await room.tick(({ state: { balls, long, cars } }) => [balls.push({}), long.push(1), "isAdmin" in balls[0], ++cars.ann.x]);
  assert.deepEqual([value, WALL], [[3, 101, false, 1], { hits: [] }]);
});

test("a cached object that one room's ticks have changed is reset when another room adds it, and each room then has its own", async () => {
  for (const engine of ["run", "tick"]) {
    const [first, second] = [loadAlone(Pitch), loadAlone(Pitch)], newLevel = () => ({ doors: [{ openedBy: [] }] }), level = newLevel();
    const enter = ({ state }) => void (state.level = level);
    await first.tick(enter);
    await first.tick(({ state }) => void state.level.doors.pop().openedBy.push("secret"));
    await assert.rejects(second[engine](enter), /another room has added too/);
    await second[engine](enter);
    await first.tick(({ state }) => void state.level.doors.push("secret"));
    assert.deepEqual([first.state.level, second.state.level, level], [{ doors: ["secret"] }, newLevel(), newLevel()]);
  }
});
