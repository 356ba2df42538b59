// Random functions that put an object in two places of the state.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room } from "../../rooms/server/rooms.js";
import { identitiesOf, loadAlone, seeded } from "../typed.js";

test("a reload keeps every object in its places, however functions have moved it between commits", async () => {
  const containersOf = (value) => typeof value === "object" && value ? [value, ...Object.values(value).flatMap(containersOf)] : [];
  const put = (into, value, n) => Array.isArray(into) ? into[n % (into.length + 1)] = value : into[`k${n % 3}`] = value;
  const edits = [
    (into, other, n) => put(into, other, n),
    (into, other, n) => put(into, { wrapped: [other] }, n),
    (into, other, n) => put(into, Array.isArray(other) ? [...other] : { ...other }, n),
    (into, _, n) => put(into, [{}, {}], n),
    (into, _, n) => put(into, n, n),
    (into) => into.unshift?.({}),
    (into) => into.shift?.(),
    (into, _, n) => into.splice?.(n % 2, 1),
    (into) => into.reverse?.(),
  ];
  class Nested extends Room {
    state = { a: [[{}, {}], { k0: [{}] }, {}], b: { k0: [{}, [{}]], k1: {} } };
  }

  let aliasedSaves = 0;
  for (let seed = 0; seed < 150; seed++) {
    const random = seeded(seed), below = (end) => Math.floor(random() * end), room = loadAlone(Nested);
    // It reads one path only, because an item that the function has read is easier to follow.
    function walk(part) {
      const next = part[Object.keys(part)[below(Object.keys(part).length)]];
      return typeof next === "object" && random() < 0.7 ? walk(next) : part;
    }
    const edit = ({ state }) => void edits[below(edits.length)](walk(state[below(2) ? "a" : "b"]), walk(state[below(2) ? "a" : "b"]), below(9));

    for (let step = 0; step < 25 && containersOf(room.state).length < 300; step++) {
      await room[below(8) ? "run" : "tick"](edit).catch((error) => assert.match(error.message, /same object|contains itself|too deeply/));
      if (below(2)) continue;
      const saved = room.save();
      assert.deepEqual(identitiesOf(loadAlone(Nested, { saved }).state), identitiesOf(room.state), `seed ${seed}, step ${step}`);
      if (JSON.parse(saved).aliases) aliasedSaves++;
    }
  }
  assert.ok(aliasedSaves > 500, `only ${aliasedSaves} saves had an alias`);
});
