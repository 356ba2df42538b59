// What happens to a saved room when its class's initial state changes.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { Room, call, handlersOf } from "../../rooms/server/rooms.js";
import { start } from "../typed.js";

/** Returns a class with an initial state, which may be a function, and further members. */
const classOf = (initial, members) => class extends Room {
  constructor() {
    super();
    this.state = typeof initial === "function" ? initial() : structuredClone(initial);
    Object.assign(this, members);
  }
};

/** Loads a record, or a new room without one, and returns the record that the room saves. */
function reload(Class, record, warnings = []) {
  const { bag } = handlersOf({ bag: Class }, { log: { warn: (line) => warnings.push(line) } }).kinds;
  const saved = record && Buffer.from(JSON.stringify(record));
  const room = { name: "bag:a", saved, signal: new AbortController().signal, alarm: null, track: (_, action) => action(), storeWhen() {}, skipCommitWhen() {} };
  bag.load(room);
  return JSON.parse(bag.save(room));
}

const savedBy = (initial, state) => ({ ...reload(classOf(initial)), state });
/** Returns the record that 0.8.0 saves. */
const savedWithoutShape = (initial, state) => ({ ...savedBy(initial, state), shape: undefined });
const large = (size) => Object.fromEntries(Array.from({ length: size }, (_, i) => [`tile${i}`, 0]));

for (const [name, before, state, after, expected = state] of [
  ["a new field is filled in at any depth", { a: { b: { c: 0 } } }, { a: { b: { c: 1 } } }, { a: { b: { c: 0, d: [2] } }, e: { f: 3 } }, { a: { b: { c: 1, d: [2] } }, e: { f: 3 } }],
  ["an empty object gains a field", { options: {} }, { options: {} }, { options: { music: true } }, { options: { music: true } }],
  ["a field named like a built-in is filled in", { a: {} }, { a: {} }, { a: { toString: 1 } }, { a: { toString: 1 } }],
  ["a deleted field stays deleted", { items: { sword: 1 }, gift: 1 }, { items: { bow: 1 } }, { items: { sword: 1 }, gift: 1, b: 0 }, { items: { bow: 1 }, b: 0 }],
  ["an object that the game has cleared gains nothing", { a: { b: 0 } }, { a: null }, { a: { b: 0, c: 0 } }],
  ["a field that starts as null holds any type", { pet: null }, { pet: { name: "Rex" } }, { pet: null }],
  ["a field that started as null gains a value", { pet: null }, { pet: { name: "Rex" } }, { pet: { name: "", age: 0 } }, { pet: { name: "Rex", age: 0 } }],
  ["a field that started as undefined gains a value", { a: undefined, b: undefined }, { b: 1 }, { a: 5, b: 5 }, { a: 5, b: 1 }],
  ["a union keeps the type that the game has stored", { winner: false }, { winner: "ann" }, { winner: false }],
  ["a rollback keeps a field that the class lacks", { a: { b: 0, c: 0 } }, { a: { b: 1, c: 2 } }, { a: { b: 0 } }],
  ["a field returns with its value after a rollback", { a: 0 }, { a: 1, b: 2 }, { a: 0, b: 0 }],
  ["a field that the room lacks anyway may go while another comes", { a: 0 }, {}, { b: 0 }, { b: 0 }],
  ["dates are a map's keys, and not fields", { days: { "2027-01-05": 0 } }, { days: { "2027-01-05": 3 } }, { days: { "2027-01-06": 0 } }],
  ["a large map gets no deleted key back when it shrinks", { map: large(101) }, { map: {} }, { map: large(100) }],
]) {
  test(name, () => assert.deepEqual(reload(classOf(after), savedBy(before, state)).state, expected));
}

for (const [name, before, state, after, problem] of [
  ["a renamed field", { coins: 0 }, { coins: 5 }, { gold: 0 }, "lost state.coins and gained state.gold"],
  ["a renamed nested field", { a: { coins: 0 } }, { a: { coins: 5 } }, { a: { gold: 0 } }, "lost state.a.coins and gained state.a.gold"],
  ["a moved field", { coins: 0, a: {} }, { coins: 5, a: {} }, { a: { coins: 0 } }, "lost state.coins and gained state.a.coins"],
  ["a renamed field that starts as null", { a: null }, { a: "ann" }, { b: null }, "lost state.a and gained state.b"],
  ["a renamed field that starts as undefined", { a: undefined }, { a: "ann" }, { b: undefined }, "lost state.a and gained state.b"],
  ["a list that became a map", { a: [] }, { a: [1] }, { a: {} }, "state.a has the type list in the room and object in the class"],
  ["a nullable number that became an object", { a: null }, { a: 1 }, { a: { b: 0 } }, "state.a has the type number in the room and object in the class"],
]) {
  test(`${name} needs a migration`, () => {
    const saved = savedBy(before, state);
    assert.throws(() => reload(classOf(after), saved), ({ message }) => message.includes(`${problem}; set version = 2`));
    assert.deepEqual(reload(classOf(after, { version: 2, migrate: () => after }), saved).state, JSON.parse(JSON.stringify(after)));
  });

  test(`a migration that overlooks ${name} does not hide it`, () => {
    const saved = savedBy({ ...before, items: [] }, { ...state, items: ["bow"] });
    const convertItems = (old) => Object.assign(old, { items: old.items.map((item) => ({ item })) });
    for (const convert of [(old) => old, convertItems]) {
      const Class = classOf({ ...after, items: [] }, { version: 2, migrate: convert, migrateBack: convert });
      assert.throws(() => reload(Class, saved), ({ message }) => message.endsWith(`${problem}; convert or delete that field of version 1 in migrate`));
      assert.throws(() => reload(Class, { ...saved, version: 3 }), /of version 3 in migrateBack/);
    }
  });
}

test("a migration that converts a name does not excuse a type, nor the reverse", () => {
  const saved = savedBy({ coins: 0, level: 0 }, { coins: 5, level: 2 });
  const load = (migrate) => reload(classOf({ gold: 0, level: { rank: 0 } }, { version: 2, migrate }), saved);
  assert.throws(() => load(({ coins, level }) => ({ gold: coins, level })), /state.level has the type number/);
  assert.throws(() => load(({ coins, level }) => ({ coins, level: { rank: level } })), /lost state.coins and gained state.gold/);
});

test("a migration may keep the old field beside the new one, or delete it and set none", () => {
  const saved = savedBy({ coins: 0 }, { coins: 5 }), load = (migrate) => reload(classOf({ gold: 0, gems: 1 }, { version: 2, migrate }), saved).state;
  assert.deepEqual(load((old) => ({ ...old, gold: old.coins })), { coins: 5, gold: 5, gems: 1 });
  assert.deepEqual(load(() => ({})), { gold: 0, gems: 1 });
});

test("a migrated room gets later fields, but not the keys that it has deleted from a moved map", () => {
  const saved = savedBy({ wins: 0, items: { sword: 1 } }, { wins: 2, items: {} });
  const migrate = ({ wins, items }) => ({ stats: { wins }, bag: items });
  const Next = classOf({ stats: { wins: 0, draws: 0 }, bag: { sword: 1 } }, { version: 2, migrate });
  assert.deepEqual(reload(Next, saved).state, { stats: { wins: 2, draws: 0 }, bag: {} });
});

test("an initial state with random fields is not taken for a changed one", () => {
  let count = 0;
  const prizes = () => [{ prize: { gold: 5 } }, { prize: { item: "bow" } }, { prize: "none" }, { prize: { gold: 5, bonus: 1 } }][count++ % 4];
  for (const initial of [prizes, () => ({ codes: { [`code${randomUUID().slice(0, 8)}`]: true } })]) {
    const Class = classOf(initial);
    let record = reload(Class);
    const { state } = record;
    for (let i = 0; i < 8; i++) record = reload(Class, record);
    assert.deepEqual(record.state, state);
  }
});

test("a room that started with a rare variant of its initial state loads", (t) => {
  t.mock.method(performance, "now", () => 0);
  let count = 0;
  const rare = { prize: { sword: 1 } };
  const Class = classOf(() => ++count % 500 === 0 ? structuredClone(rare) : { prize: { gold: 5 } });
  assert.deepEqual(reload(Class, savedBy(rare, rare)).state, rare);
});

test("a room without a shape opens whole, gains top-level fields, and warns of a missing nested one", () => {
  const initial = { winner: false, items: { sword: 1 }, gift: 1 }, state = { winner: "ann", items: { bow: 1 } }, warnings = [];
  const record = reload(classOf({ ...initial, gems: 0 }), savedWithoutShape(initial, state), warnings);
  assert.deepEqual(record.state, { ...state, gems: 0 });
  assert.match(warnings.join(), /lacks state\.items\.sword/);
  assert.deepEqual(reload(classOf({ ...initial, gems: 0 }), record).state, record.state);
});

test("a room without a shape still shows that a top-level field was renamed or moved", () => {
  const saved = savedWithoutShape({ coins: 0, bag: {} }, { coins: 5, bag: {} });
  assert.throws(() => reload(classOf({ gold: 0, bag: {} }), saved), /lost state.coins and gained state.gold/);
  assert.throws(() => reload(classOf({ bag: { coins: 0 } }), saved), /lost state.coins and gained state.bag.coins/);
});

test("a dry run fails for a renamed field, and the room stays as it was saved", async (t) => {
  class Wallet extends Room {
    state = { coins: 0 };
    earn = call(() => this.state.coins += 500);
  }
  const game = await start(t, { wallet: Wallet }, { allowFailures: true });
  await game.as("ann").wallet("ann").earn();
  await game.crash({ wallet: classOf({ gold: 0 }) });
  assert.deepEqual(await game.dryRun("wallet", "ann"), ["wallet.constructor"]);
  assert.deepEqual((await game.stored("wallet:ann")).state, { coins: 500 });
});
