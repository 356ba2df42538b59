// Runs random functions in a room and on plain objects, and compares everything that a user can observe. SEEDS=200 runs a longer search.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import _ from "lodash";
import { z } from "zod";
import { Room, call, copy, refuse } from "../../rooms/server/rooms.js";
import { hasAlias, identitiesOf, seeded, start, stored } from "../typed.js";

const SEEDS = Number(process.env.SEEDS ?? 4), FUNCTIONS = 120, STEPS = 8, MAX_STATE = 20_000, KEYS = ["a", "b", "c", "n", "7", "length"];
const QUIET = { info() {}, warn() {}, error() {} };

const isObject = (value) => typeof value === "object" && value !== null;
const contains = (value, part) => value === part || isObject(value) && Object.values(value).some((each) => contains(each, part));
const text = (value) => JSON.stringify(value) ?? "undefined";
const weight = (value) => text(value).length;
const isHeavy = (value) => weight(value) % 3 === 0;
const byWeight = (a, b) => weight(a) - weight(b);
const newState = () => ({ a: [{ n: 1 }, { n: 2, a: [3] }, 4], b: { a: { n: 5 }, c: [] }, c: Array.from({ length: 40 }, (_, n) => ({ n })) });

/** Each operation gets an array and the script, and returns what it has observed. */
const ON_ARRAYS = [
  (list, s) => list.push(s.value(list), s.value(list)),
  (list, s) => list.unshift(s.value(list)),
  (list, s) => s.keep(list.pop()),
  (list, s) => s.keep(list.shift()),
  (list, s) => list.splice(s.index(), s.index(), s.value(list)).map((each) => s.keep(each)),
  (list, s) => list.splice(s.index()),
  (list, s) => list[Math.min(list.length, Math.abs(s.index()))] = s.value(list),
  (list, s) => list.length = Math.min(list.length, Math.abs(s.index())),
  (list) => list.sort(byWeight) === list,
  (list) => list.reverse() === list,
  (list, s) => list.fill(s.value(list), s.index(), s.index()),
  (list, s) => list.copyWithin(s.index(), s.index()),
  (list, s) => s.keep(list.find(isHeavy)),
  (list, s) => s.keep(list.findLast(isHeavy)),
  (list, s) => s.keep(list.at(s.index())),
  (list) => [list.findIndex(isHeavy), list.findLastIndex(isHeavy), list.some(isHeavy), list.every(isHeavy)],
  (list, s) => ["indexOf", "lastIndexOf", "includes"].map((method) => list[method](s.pick([s.pick(list), s.pick(s.kept)]))),
  (list, s) => s.store(list.filter(isHeavy)),
  (list, s) => s.store(list.map((each, i) => i % 2 ? each : { n: i, a: each })),
  (list, s) => s.store([...list, s.value(list)]),
  (list, s) => s.store(list.concat(list.slice(s.index()))),
  (list, s) => s.store(list.toSorted(byWeight).toReversed()),
  (list, s) => s.store(list.flatMap((each) => each)),
  (list) => list.forEach((each, i, same) => isObject(each) && !Array.isArray(each) && (each.n = same === list ? i : -1)),
  (list) => list.forEach((each, i) => isHeavy(each) && list.splice(i, 1)),
  (list) => list.reduce((sum, each) => sum + weight(each), 0),
  (list, s) => [s.keep(list.reduceRight((best, each) => weight(each) > weight(best) ? each : best, 0)), list.length && list.reduce((first) => first)],
  (list) => [[...list.entries()], [...list.keys()], list.flat(), list.join().length, new Set(list).size],
  (list) => {
    for (const each of list) if (Array.isArray(each)) each.pop();
  },
  (list) => _.remove(list, isHeavy),
  (list, s) => _.pull(list, s.pick(list)),
  (list, s) => s.store(_.orderBy(_.uniqBy(list, weight), weight, "desc")),
  (list, s) => s.store(_.groupBy(list, isHeavy)),
  (list, s) => s.store(z.array(z.unknown()).parse(list)),
];

const ON_RECORDS = [
  (record, s) => record[s.pick(KEYS)] = s.value(record),
  (record, s) => s.keep(record[s.pick(KEYS)] ??= s.value(record)),
  (record, s) => delete record[s.pick(KEYS)],
  (record, s) => Object.assign(record, { [s.pick(KEYS)]: s.value(record) }) === record,
  (record, s) => s.store({ ...record, n: s.index() }),
  (record, s) => s.store(Object.fromEntries(Object.entries(record).reverse())),
  (record, s) => Object.values(record).map((each) => s.keep(each)),
  (record, s) => KEYS.map((key) => [key in record, Object.hasOwn(record, key), record[key] === s.pick(s.kept)]),
  (record, s) => {
    const key = s.pick(["d", "e"]);
    return _.merge(record, { [key]: Array.isArray(record[key]) ? [s.index()] : { n: s.index() } });
  },
  (record, s) => _.unset(record, s.pick(KEYS)),
  (record, s) => s.store(_.mapValues(record, (each) => [each])),
  (record, s) => s.store(z.record(z.string(), z.unknown()).parse(record)),
];

const ON_BOTH = [
  (part, s) => s.store(copy(part)),
  (part, s) => s.store(_.cloneDeep(JSON.parse(text(part)))),
  (part) => [_.cloneDeep(part), _.isPlainObject(part), _.isEmpty(part), Object.keys(part), part instanceof Array],
  (part) => [_.isEqual(part, JSON.parse(text(part))), isDeepStrictEqual(part, JSON.parse(text(part))), z.json().safeParse(part).success],
];

/** One function. The room and its model run it with the same random numbers. */
class Script {
  kept = [];

  constructor(seed, state) {
    Object.assign(this, { random: seeded(seed), state });
  }

  pick(list) {
    return list[Math.floor(this.random() * list.length)];
  }

  index() {
    return this.pick([0, 0, 1, 2, 5, -1, -3, 38, 99]);
  }

  keep(value) {
    if (isObject(value)) this.kept.push(value);
    return value;
  }

  walk() {
    for (let part = this.random() < 0.2 && this.pick(this.kept) || this.state; ;) {
      const next = part[this.pick(Object.keys(part))];
      if (this.random() < 0.3 || !isObject(next)) return part;
      part = next;
    }
  }

  /** Returns a new value or an existing part, which must not form a cycle with its new parent. */
  value(parent) {
    const part = this.walk(), isSafe = !contains(part, parent) && weight(part) < 500;
    return this.keep(this.pick([this.index(), "text", null, [], { n: 0, a: [{}] }, isSafe ? part : 0, isSafe ? { b: part } : 1]));
  }

  store(value) {
    if (!contains(value, this.state)) this.state[this.pick(KEYS)] = value;
    return this.keep(value);
  }

  run() {
    const observed = Array.from({ length: STEPS }, () => {
      const part = this.walk(), operation = this.pick([...Array.isArray(part) ? ON_ARRAYS : ON_RECORDS, ...ON_BOTH]);
      return `${operation} gave ${text(operation(part, this)).slice(0, 2000)}`;
    });
    const end = this.random();
    if (end < 0.1) throw new Error("a bug");
    return end < 0.2 || weight(this.state) > MAX_STATE ? refuse("no") : observed;
  }
}

/** The view reorders and clones parts of the state, and hides the rest. */
const viewOf = (state, user) => user === "ann" ? state : { c: state.c, a: structuredClone(state.a), keys: Object.keys(state).reverse() };

// A function's state behaves like plain objects. Its changes reach the views and the store whole or not at all, and never an older snapshot.
test("random functions give the same results, views and saved bytes as on plain objects", async (t) => {
  const snapshots = new Map(), ends = new Set();
  class Game extends Room {
    static incremental = true;
    state = newState();
    view() {
      if (!snapshots.has(this.state)) snapshots.set(this.state, text(this.state));
      return viewOf(this.state, this.user);
    }
    act = call(z.string(), (seed) => new Script(seed, this.state).run());
  }
  const game = await start(t, { game: Game }, { allowFailures: true, log: QUIET });

  for (let seed = 0; seed < SEEDS; seed++) {
    const [ann, bob] = ["ann", "bob"].map((user) => game.as(user).game(`g${seed}`));
    await bob.joined;
    let expectedState = newState(), saved = text(expectedState);
    for (let i = 0; i < FUNCTIONS; i++) {
      const name = `seed ${seed}, function ${i}`, model = structuredClone(expectedState); // it keeps an object that is in two places
      const expected = await Promise.resolve().then(() => new Script(name, model).run()).catch(() => ({ code: "failed" }));
      const result = await ann.act(name).catch((error) => error.outcome === "failed" ? "failed" : error.code);
      const failure = result === "failed" ? game.failures.at(-1).cause.message : "";
      if (/are the same object/.test(failure)) {
        assert.ok(hasAlias(expectedState), name);
        ends.add("alias");
      } else {
        assert.deepEqual(result, expected.code ?? expected, name);
        ends.add(expected.code ?? "returned");
        if (!expected.code) expectedState = stored(model);
        saved = text(expectedState);
      }

      assert.deepEqual([ann.state, bob.state], [JSON.parse(saved), JSON.parse(text(viewOf(JSON.parse(saved), "bob")))], name);
      assert.equal(text((await game.stored(`game:g${seed}`)).state), saved, name);
      assert.deepEqual(identitiesOf([...snapshots.keys()].at(-1)), identitiesOf(expectedState), name);
    }
    for (const [state, before] of snapshots) assert.equal(text(state), before);
    snapshots.clear();
  }
  assert.deepEqual([...ends].sort(), ["alias", "failed", "no", "returned"]);
  for (const error of game.failures) assert.match(error.cause.message, /a bug|are the same object/);
});
