// Runs random functions in several rooms, and compares each room with a model in plain JavaScript. SEEDS=200 runs a longer search.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room, copy, refuse } from "../../rooms/server/rooms.js";
import { describeBuiltins, loadAlone, seeded } from "../typed.js";

const SEEDS = Number(process.env.SEEDS ?? 6), ROOMS = 4, FUNCTIONS = 60, MAX_STATE = 3000;
const KEYS = ["a", "b", "c", "a", "b", "c", "constructor", "toString"], CLIENT_KEYS = ["a", "__proto__", "constructor", "prototype", "toString", "push"];

function newConstants() {
  const row = [0, 0];
  return [row, {}, { a: row, b: { c: 1 }, c: 2 }, [{ a: 1 }, { a: [] }]];
}

const isObject = (value) => typeof value === "object" && value !== null;
const contains = (value, part) => value === part || isObject(value) && Object.values(value).some((each) => contains(each, part));

/** The operations of one function. The room and its model run them with the same random numbers. */
class Script {
  observed = [];
  #aliases = [];

  constructor(seed, room, constants, isModel) {
    Object.assign(this, { random: seeded(seed), room, constants, isModel });
  }

  pick(list) {
    return list[Math.floor(this.random() * list.length)];
  }

  walk() {
    for (let part = this.room.state; ;) {
      const key = this.pick(Object.keys(part));
      if (key === undefined || this.random() < 0.25 || !isObject(part[key])) return part;
      part = part[key];
    }
  }

  put(parent, value) {
    if (Array.isArray(parent)) parent.splice(this.pick([0, 1, 99]), this.pick([0, 0, 1]), value);
    else parent[this.pick(KEYS)] = value;
  }

  /** Returns a constant that this function has not used, or an object around it. Two uses could form a cycle. */
  constant() {
    const constant = this.pick(this.constants) ?? {};
    this.constants = [];
    return this.pick([constant, constant, [constant], { b: constant }, copy(constant)]);
  }

  writeWithClientKeys() {
    let part = this.walk(), isInherited = false;
    for (const key of [this.pick(CLIENT_KEYS), this.pick(CLIENT_KEYS)].slice(this.pick([0, 1]))) {
      isInherited ||= !Object.hasOwn(part, key);
      part = this.isModel && key === "__proto__" && isObject(part) ? undefined : part[key];
      if (Object(part) !== part) throw refuse("missing");
    }
    if (this.isModel && isInherited) throw new Error("the write would leave the state");
    if (isInherited || !Array.isArray(part)) part.life = 1;
  }

  operations = [
    () => this.put(this.walk(), this.random()),
    () => this.put(this.walk(), this.random()),
    () => this.put(this.walk(), this.constant()),
    () => this.put(this.walk(), this.constant()),
    () => this.#aliases.push(this.walk()),
    () => this.put(this.pick(this.#aliases) ?? {}, this.pick([1, [], { a: 1 }])),
    () => this.observed.push(JSON.stringify(this.walk())),
    () => this.random() < 0.3 && this.writeWithClientKeys(),
    () => this.random() < 0.2 && (this.room.state = { ...this.room.state, c: this.constant() }),
    () => {
      const parent = this.walk(), item = { a: 0 };
      this.put(parent, item);
      item.b = [1];
      this.#aliases.push(item);
      this.observed.push(Array.isArray(parent) ? parent.indexOf(item) : Object.values(parent).indexOf(item));
    },
    () => {
      const parent = this.walk(), part = this.walk();
      if (!contains(part, parent)) this.put(parent, part);
    },
    () => {
      const part = this.walk();
      if (Array.isArray(part)) part[this.pick(["pop", "shift", "reverse"])]();
      else delete part[this.pick(KEYS)];
    },
  ];

  /** Runs the remaining steps. It is synchronous until it decides to await, which lets the other rooms run. */
  run(steps = 12) {
    for (let left = steps; left > 0; left--) {
      if (this.random() < 0.1) return Promise.resolve().then(() => this.run(left - 1));
      this.pick(this.operations)();
    }
    const end = this.random();
    if (end < 0.1) throw new Error("a bug");
    return end < 0.2 ? refuse("no") : this.observed;
  }
}

/** Plays one room, and counts how its functions ended. */
async function play(seed, constants, ends) {
  const room = loadAlone(class extends Room { state = { a: constants[2], b: [] }; });
  let saved = JSON.stringify({ a: newConstants()[2], b: [] });

  for (let i = 0; i < FUNCTIONS && saved.length < MAX_STATE; i++) {
    const name = `seed ${seed}, function ${i}`, model = { state: JSON.parse(saved) };
    const result = await Promise.resolve().then(() => new Script(name, model, newConstants(), true).run()).catch((error) => error);
    const outcome = await room.run((object) => new Script(name, object, constants, false).run()).catch((error) => ({ error }));

    // Functions that await while they hold the same constant may fail, but must then change nothing.
    if (/^state\S* is an object that two rooms use/.test(outcome.error?.cause.message)) {
      ends.push("conflict");
    } else {
      assert.deepEqual(outcome.value ?? outcome.refused ?? "failed", Array.isArray(result) ? result : result.code ?? "failed", outcome.error ?? name);
      if (Array.isArray(result)) saved = JSON.stringify(model.state);
      ends.push(Array.isArray(result) ? "returned" : result.message);
    }
    assert.equal(JSON.stringify(room.state), saved, name);
  }
}

// Each room behaves as if it had its own copy of every constant, and no function changes a constant or a prototype.
test("random functions in several rooms match a plain model", async () => {
  const builtins = describeBuiltins(), ends = [];
  for (let seed = 0; seed < SEEDS; seed++) {
    const constants = newConstants();
    await Promise.all(Array.from({ length: ROOMS }, (_, room) => play(`${seed}.${room}`, constants, ends)));
    assert.equal(JSON.stringify(constants), JSON.stringify(newConstants()), `seed ${seed}`);
    assert.deepEqual(constants.map(Object.getOwnPropertyDescriptors), newConstants().map(Object.getOwnPropertyDescriptors));
    assert.deepEqual(describeBuiltins(), builtins);
  }
  assert.deepEqual([...new Set(ends)].sort(), ["a bug", "conflict", "missing", "no", "returned", "the write would leave the state"]);
  assert.ok(ends.filter((end) => end === "conflict").length < ends.length / 10);
});
