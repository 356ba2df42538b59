// An object that the state has in two places.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room, copy } from "../../rooms/server/rooms.js";
import { loadAlone } from "../typed.js";

class Duel extends Room {
  state = { players: [{ hp: 10, bag: [] }], current: null, turn: 0 };
}

const PAIRS = [["run", "run"], ["run", "tick"], ["tick", "run"], ["tick", "tick"]];
const begin = ({ state }) => void (state.current = state.players[0]);
const namesBoth = ({ message }) => [/state\.current/, /state\.players\[0\]/, /are the same object.*store an ID.*copy/].every((part) => part.test(message));

// A write to an object that is in two places is never lost silently, even after a reload.
test("a later write to an object that is in two places fails, and names both", async () => {
  const writes = [({ state }) => state.current.hp -= 3, ({ state }) => state.players[0].bag.push("key"), ({ state }) => (state.current.hp--, state.players[0].hp--)];
  for (const [first, second] of PAIRS) {
    const room = loadAlone(Duel);
    await room[first](begin);
    await room[second](({ state }) => state.turn++);
    for (const each of [room, loadAlone(Duel, { saved: room.save() })]) {
      for (const write of writes) await assert.rejects(each[second](write), namesBoth, `${first} ${second} ${write}`);
      assert.deepEqual([each.state.current, each.state.players], [{ hp: 10, bag: [] }, [{ hp: 10, bag: [] }]]);
    }
  }
});

test("a write through a place that the function then removes fails, or reaches the other place", async () => {
  const hit = ({ state }) => void (state.current.hp -= 3, state.current = null), room = loadAlone(Duel);
  await room.run(begin);
  await assert.rejects(room.run(hit), namesBoth);
  await room.tick(hit);
  assert.equal(room.state.players[0].hp, 7);
});

test("an object can be stored twice, compared, moved and replaced, and changed once it is in one place", async () => {
  for (const [first, second] of PAIRS) {
    const room = loadAlone(Duel);
    await room[first]((object) => (begin(object), object.state.current.hp--));
    assert.deepEqual(await room[second](({ state }) => (state.players.unshift({}), state.players.indexOf(state.current))), { value: 1 });
    assert.deepEqual(JSON.parse(room.save()).aliases, [[["players", 1], ["current"]]]);
    await room[second](({ state }) => void (state.current = copy(state.current)));
    await room[first](({ state }) => void (state.players[1].hp--, state.last = state.players[1]));
    await room[second](({ state }) => void (state.last = null, state.players[1].hp--));
    assert.deepEqual([room.state.players[1].hp, room.state.current.hp, JSON.parse(room.save()).aliases, room.warnings], [7, 9, undefined, []]);
  }
});

test("a part that two shallow copies share is in two places", async () => {
  for (const [first, second] of PAIRS) {
    const room = loadAlone(Duel);
    await room[first](begin);
    await room[first](({ state }) => void (state.current = { ...state.current, hp: 1 }));
    await room[second](({ state }) => state.current.hp++);
    await assert.rejects(room[second](({ state }) => state.current.bag.push("key")), namesBoth);
  }
});

test("an initial state and a migration can put an object in two places, and a migration's copy separates them", async () => {
  const hit = ({ state }) => state.current.hp--;
  class Started extends Room {
    #first = { hp: 10 };
    state = { players: [this.#first], current: this.#first };
  }
  const room = loadAlone(Started), saved = room.save();
  await assert.rejects(room.run(hit), namesBoth);

  const migrated = (migrate) => loadAlone(class extends Started { version = 2; migrate = migrate; }, { saved });
  await assert.rejects(migrated((state) => state).run(hit), namesBoth);
  assert.deepEqual(await migrated(copy).run(hit), { value: 10 });
});

test("saved places whose contents differ stay separate", async () => {
  const room = loadAlone(Duel);
  await room.run(begin);
  const content = JSON.parse(room.save());
  content.state.current.hp = 1;
  content.aliases.push([["players"], ["__proto__", "x"], ["missing", 3]]);
  const edited = loadAlone(Duel, { saved: Buffer.from(JSON.stringify(content)) });
  assert.deepEqual(await edited.run(({ state }) => [++state.current.hp, state.players[0].hp]), { value: [2, 10] });
});
