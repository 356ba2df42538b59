// What a function's writes through `this.state` can and cannot reach.

import { until } from "../clock.js";
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { produce } from "immer";
import { Room, copy, refuse } from "../../rooms/server/rooms.js";
import { DraftNode } from "../../rooms/server/state/draft-node.js";
import { describeBuiltins, loadAlone } from "../typed.js";

const EMPTY = [], CELLS = Array.from({ length: 2000 }, () => ({}));

class Game extends Room {
  state = { list: [{ id: 1 }], units: { orc: { life: 10 } } };
}

function gate() {
  let open;
  return Object.assign(new Promise((resolve) => open = resolve), { open });
}

test("an added object keeps its identity, and the state compares like plain data", async () => {
  const room = loadAlone(Game);
  await room.run(({ state }) => {
    const { list } = state, p = { id: 2, bag: [] };
    list.push(p);
    p.x = 1;
    list[1].bag.push("key");
    assert.deepEqual([list[1] === p, list.indexOf(p), list.includes(list[0]), new Set(list).has(p), p.bag], [true, 1, true, true, ["key"]]);
    assert.deepEqual(list.filter((other) => other !== p), [{ id: 1 }]);
    assert.deepEqual(state, { list: [{ id: 1 }, { id: 2, bag: ["key"], x: 1 }], units: { orc: { life: 10 } } });
    // eslint-disable-next-line no-prototype-builtins
    assert.deepEqual([state.units.hasOwnProperty("orc"), p.hasOwnProperty("constructor"), state.constructor, list.constructor], [true, false, Object, Array]);
    assert.deepEqual([structuredClone(p), copy(p), inspect(state.units)], [p, p, "{ orc: { life: 10 } }"]);
  });
  assert.deepEqual(room.state.list[1], { id: 2, bag: ["key"], x: 1 });
});

test("a few writes to a large map do not list its keys", async (t) => {
  const room = loadAlone(class extends Room {
    state = { users: Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`user${i}`, i])) };
  });
  const keys = t.mock.method(Object, "keys");
  await room.run(({ state: { users } }) => {
    users.ann = { score: users.user1++ };
    delete users.user2;
  });
  keys.mock.restore();
  assert.equal(keys.mock.calls.filter(({ result }) => result.length > 50).length, 0);
  const { ann, user1, user2 } = room.state.users;
  assert.deepEqual([ann, user1, user2], [{ score: 1 }, 2, undefined]);
});

test("a record's writes and deletions read as on a plain object, and keep its order of keys", async () => {
  const steps = [
    (map) => map.a = null, (map) => map.a = undefined, (map) => delete map.a, (map) => map.b = 2, (map) => map.c = 0, (map) => delete map.c,
    (map) => map.constructor = 1, (map) => delete map.constructor, (map) => Object.keys(map),
    (map) => ["a", "c", "constructor"].map((key) => [key in map, Object.hasOwn(map, key), String(map[key])]),
  ];
  const room = loadAlone(Game);
  for (const script of steps.flatMap((a) => steps.flatMap((b) => steps.map((c) => [a, b, c])))) {
    const plain = { a: 1, b: 2 }, play = (map) => JSON.stringify(script.map((step) => step(map)));
    await room.run(({ state }) => void (state.units = { ...plain }));
    const before = room.state, { value } = await room.run(({ state }) => play(state.units));
    assert.deepEqual([value, JSON.stringify(room.state.units)], [play(plain), JSON.stringify(plain)], String(script));
    assert.equal(room.state === before, JSON.stringify(plain) === '{"a":1,"b":2}', String(script));
  }
});

test("reduce bypasses the proxy's traps, and gets writable items", async (t) => {
  const room = loadAlone(Game), has = t.mock.method(DraftNode.prototype, "has");
  const { value } = await room.run(({ state }) => state.list.reduce((sum, item) => sum + item.id++, 10));
  assert.deepEqual([value, room.state.list, has.mock.callCount()], [11, [{ id: 2 }], 0]);
});

test("an empty object keeps its identity too", async () => {
  await loadAlone(Game).run(({ state }) => {
    const hand = state.units.hand ??= [];
    assert.deepEqual([state.units.hand === hand, structuredClone(state.units.hand)], [true, []]);
  });
});

test("an object that is never read from the state keeps the writes that are made to it directly", async () => {
  const room = loadAlone(Game), order = {};
  await room.run(({ state }) => (state.list.push(order), order.total = 5));
  assert.deepEqual([order, room.state.list[1]], [{ total: 5 }, { total: 5 }]);
});

test("a part of another room's state is copied, even while that room awaits", async () => {
  const first = loadAlone(Game), second = loadAlone(Game), wait = gate();
  let shared;
  const running = first.run(({ state }) => (shared = state.units, wait));
  await second.run(({ state }) => (state.units = shared, state.units.orc.life = 1));
  wait.open();
  await running;
  assert.deepEqual([first.state.units.orc, second.state.units.orc], [{ life: 10 }, { life: 1 }]);
});

// A function that times out changes nothing, even if it continues later.
test("a function that times out changes neither its room nor a constant", async () => {
  const room = loadAlone(Game, { functionTimeout: 5000 }), wait = gate(), began = Date.now();
  let error, hasFinished;
  room.run(async (object) => {
    const { state } = object;
    state.list = EMPTY;
    const { list } = state;
    list.push(1);
    await wait;
    list.push(2);
    state.list.push(3);
    object.state.units.orc.life = 0;
    hasFinished = true;
  }).catch((thrown) => error = thrown);
  await until(() => error);
  assert.deepEqual([Date.now() - began, error.cause.name, EMPTY], [5000, "TimeoutError", []]);
  assert.match(error.cause.message, /^test\.act exceeded/);
  wait.open();
  await until(() => hasFinished && !EMPTY.length);
  assert.deepEqual([room.state, EMPTY], [new Game().state, []]);
});

test("a slow function succeeds within its timeout, or without one", async () => {
  for (const functionTimeout of [Infinity, 50_001]) {
    let outcome;
    void loadAlone(Game, { functionTimeout }).run(() => new Promise((resolve) => setTimeout(resolve, 50_000, "done"))).then((end) => outcome = end);
    await until(() => outcome);
    assert.equal(outcome.value, "done");
  }
  for (const functionTimeout of [0, "5s", NaN, 2 ** 31]) assert.throws(() => loadAlone(Game, { functionTimeout }), /invalid functionTimeout/);
});

test("a client's key never changes a built-in object", async () => {
  const room = loadAlone(Game), before = describeBuiltins();
  for (const reach of [({ state }) => state.units, ({ state }) => state.list, ({ state }) => (state.added = { a: {} }, state.added.a)]) {
    assert.deepEqual(await room.run((object) => reach(object)["__proto__"] === undefined), { value: true });
    await assert.rejects(room.run((object) => reach(object)["__proto__"] ??= {}), /state.* cannot have the key "__proto__"/);
    for (const keys of [["constructor"], ["constructor", "prototype"], ["valueOf"], ["toString", "__proto__", "__proto__"]]) {
      const write = (key) => room.run((object) => (keys.reduce((part, step) => part[step], reach(object))[key] = 1, refuse("no")));
      for (const key of ["life", "toString"]) await assert.rejects(write(key), /a write through state\..*Object\.hasOwn/);
    }
  }
  await assert.rejects(room.run(({ state }) => state.units["__proto__"].life = 1, "read"), /Object\.prototype\.life/);
  await assert.rejects(room.run(({ state }) => state.units.orc.life["__proto__"].life = 1), /Number\.prototype\.life/);
  for (const write of [
    ({ state }) => void (state.units["hasOwnProperty"]["__proto__"] = {}),
    ({ state }) => void (state.units["constructor"]["values"] = state.units["constructor"]["entries"]),
    ({ state }) => state.units["constructor"]["keys"].life = 1,
    ({ state }) => state.units.orc.life["__proto__"]["toFixed"] = 1,
    ({ state }) => void Object.assign(state.units["constructor"].prototype, { get: 1, hasOwnProperty: 1 }),
  ]) await assert.rejects(room.run(write), /went to the built-in/);
  assert.deepEqual([describeBuiltins(), (1).life], [before, undefined]);

  await room.run(({ state }) => (state.units.constructor = { life: 1 }, state.units.constructor.life++));
  assert.deepEqual(room.state.units.constructor, { life: 2 });
});

test("a built-in object is intact while the function that wrote to it awaits", async () => {
  const wait = gate(), running = loadAlone(Game).run(({ state }) => (state.units.constructor.prototype.life = 1, wait));
  await null;
  assert.equal({}.life, undefined);
  wait.open();
  await assert.rejects(running, /state\.units\.constructor/);
});

test("a frozen object may contain parts of the state, and a write to it names the path", async () => {
  const room = loadAlone(Game);
  await assert.rejects(room.run(({ state }) => (state.list = Object.freeze([]), state.list.push(1))), /state\.list is frozen, so assign copy/);
  await room.run(({ state }) => state.last = Object.freeze({ unit: state.list.pop() }));
  assert.deepEqual(structuredClone(room.state.last), { unit: { id: 1 } });
});

test("a migration neither shares nor freezes a constant", () => {
  const room = loadAlone(class extends Room { migrate() { return { list: EMPTY }; } }, { saved: Buffer.from("old") });
  assert.deepEqual([room.state, Object.isFrozen(EMPTY)], [{ list: [] }, false]);
});

test("a loop over a new list neither scans it at every step nor changes its identity", async () => {
  let scans = 0;
  await loadAlone(Game).run(({ state }) => {
    const list = [{ get x() { return ++scans; } }];
    state.list = list;
    for (let x = 1; x < 3000; x++) state.list.push({ x });
    assert.ok(state.list === list);
  });
  assert.ok(scans < 100, `${scans} scans`);
});

// An object that a function has added keeps its contents for code that gets it later.
test("a finished object keeps its contents, however the function ends", async () => {
  const room = loadAlone(Game), orders = [];
  const buy = (end) => room.run(({ state }) => {
    orders.push(state.order = { items: [] });
    state.order.items.push("sword");
    state.order.isPaid = true;
    return end?.();
  });
  await buy();
  await room.run(({ state }) => void state.order.items.push("shield"));
  await buy(() => refuse("no"));
  assert.deepEqual([orders, room.warnings], [[{ items: ["sword"], isPaid: true }, { items: ["sword"], isPaid: true }], []]);
});

test("the key __proto__ is harmless in a function that adds thousands of objects", async () => {
  const room = loadAlone(Game), before = describeBuiltins();
  await assert.rejects(room.run(({ state }) => (state.cells = CELLS, state.cells.at(-1)["__proto__"].life = 1)), /went to the built-in/);
  await assert.rejects(room.run(({ state }) => void (state.cells = CELLS, state.cells.at(-1)["__proto__"] = { life: 1 })), /state\.cells\[1999\]/);
  assert.deepEqual([CELLS.at(-1).life, describeBuiltins()], [undefined, before]);
});

test("a library that a function loads may add getters to a built-in prototype", async (t) => {
  t.after(() => delete String.prototype.shout);
  const room = loadAlone(Game), load = () => String.prototype.__defineGetter__("shout", function () { return `${this}!`; });
  assert.deepEqual(await room.run(async () => (await load(), "hi".shout)), { value: "hi!" });
  assert.deepEqual(await room.run(() => "again".shout), { value: "again!" });
});

test("an object that stays in one room and changes through a variable keeps its changes, and a copy never changes it", async () => {
  const room = loadAlone(Game), other = loadAlone(Game), world = { bodies: [{ x: 0 }, { x: 0 }] };
  for (let i = 0; i < 6; i++) await room.run(({ state }) => void (state.bodies = world.bodies, world.bodies[i % 2].x++));
  assert.deepEqual([room.state.bodies, room.warnings], [[{ x: 3 }, { x: 3 }], []]);

  const copies = [await room.run(() => copy(world.bodies)), await other.run(() => copy(world.bodies))];
  assert.deepEqual([copies[0].value, copies[1].value, world.bodies], Array(3).fill([{ x: 3 }, { x: 3 }]));
});

test("a part of the state can be frozen, as a game's own Immer does with its results", async () => {
  const room = loadAlone(Game);
  await room.run((object) => {
    object.state.list[0].id = 2;
    object.state = produce(object.state, (draft) => void draft.units.orc.life--);
    const { list } = object.state;
    assert.deepEqual([Object.isFrozen(list), Object.isFrozen(list[0]), list.map(({ id }) => id)], [true, true, [2]]);
    for (const write of [() => list.push(1), () => list[0].id = 3, () => delete list[0].id]) assert.throws(write, TypeError);
  });
  assert.deepEqual(room.state, { list: [{ id: 2 }], units: { orc: { life: 9 } } });
});

test("a function that settles after its timeout leaves a room's own object alone", async () => {
  const room = loadAlone(Game, { functionTimeout: 1 }), list = [], late = gate();
  let error;
  room.run(({ state }) => (state.own = list, late)).catch((thrown) => error = thrown);
  await until(() => error);
  await room.run(({ state }) => void (state.own = list, list.push(1)));
  late.open();
  await until(() => true);
  assert.deepEqual(list, [1]);
});

test("a list that is used as a map fails the function, because its keys would be lost", async () => {
  const room = loadAlone(class Quiz extends Room {
    state = { scores: [], row: [0] };
  });
  const writes = [({ state }) => void (state.scores.ann = 5), ({ state }) => void ((state.scores = []).ann = 5)];
  for (const run of [room.run, room.tick]) {
    for (const write of writes) await assert.rejects(run(write), /state\.scores\.ann cannot be saved, because state\.scores is a list/);
    await run(({ state }) => void (state.row[-1] = 1, state.row.length = 0, state.word = /a/.exec("a")));
  }
  assert.deepEqual(room.state, { scores: [], row: [], word: ["a"] });
  for (const key of ["ann", "-ann", "76561198000000001", "007"]) {
    await assert.rejects(room.run(({ state }) => void (state.word[key] = 5)), /state\.word is a list/);
  }
});
