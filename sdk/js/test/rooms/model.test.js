// Runs random functions in several rooms, and compares each room with a model in plain JavaScript. SEEDS=200 runs a longer search.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room, copy, refuse } from "../../rooms/server/rooms.js";
import { describeBuiltins, hasAlias, identitiesOf, loadAlone, seeded, stored } from "../typed.js";

const SEEDS = Number(process.env.SEEDS ?? 6), ROOMS = 4, FUNCTIONS = 60, MAX_STATE = 3000;
const KEYS = ["a", "b", "c", "a", "b", "c", "constructor", "toString"], CLIENT_KEYS = ["a", "__proto__", "constructor", "prototype", "toString", "push"];

function newConstants() {
  const row = [0, 0];
  return [row, {}, { a: row, b: { c: 1 }, c: 2 }, [{ a: 1 }, { a: [] }]];
}

const CONSTANTS = newConstants();

const isObject = (value) => typeof value === "object" && value !== null;
const contains = (value, part) => value === part || isObject(value) && Object.values(value).some((each) => contains(each, part));

/** The operations of one function. The room and its model run them with the same random numbers. */
class Script {
  observed = [];
  #aliases = [];

  constructor(seed, room, constants, isModel, isTick) {
    Object.assign(this, { random: seeded(seed), room, constants, isModel, isTick });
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

  /** Returns a constant, or an object around it. */
  constant(constant = this.pick(this.constants)) {
    return this.pick([constant, constant, [constant], { b: constant }]);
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
    () => this.put(this.walk(), copy(this.constant())),
    () => this.#aliases.push(this.walk()),
    () => this.put(this.pick(this.#aliases) ?? {}, this.pick([1, [], { a: 1 }])),
    () => this.observed.push(JSON.stringify(this.walk())),
    () => this.random() < 0.3 && !this.isTick && this.writeWithClientKeys(),
    () => this.random() < 0.2 && (this.room.state = { ...this.room.state, c: [] }),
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

  /** A function either adds a constant, or may await, which lets the other rooms run. */
  start() {
    const addsConstant = this.random() < 0.4;
    if (!addsConstant) return this.run(8, !this.isTick);
    const constant = this.pick(this.constants);
    this.room.state[this.pick(KEYS)] = this.constant(constant);
    try {
      return this.run(3, false);
    } finally {
      if (this.isTick) this.room.state.last = constant; // a tick cannot see a constant that has left the state again
    }
  }

  run(steps, mayAwait) {
    for (let left = steps; left > 0; left--) {
      if (mayAwait && this.random() < 0.1) return Promise.resolve().then(() => this.run(left - 1, true));
      this.pick(this.operations)();
    }
    const end = this.random();
    if (end < 0.1) throw new Error("a bug");
    return end < 0.2 ? refuse("no") : this.observed;
  }
}

const partsOf = (value) => isObject(value) ? [value, ...Object.values(value).flatMap(partsOf)] : [];

class Game extends Room {
  state = { a: CONSTANTS[2], b: [] };
}

/** Plays one room with calls, ticks and reloads, and counts how its functions ended. */
async function play(seed, ends) {
  const random = seeded(seed);
  let room = loadAlone(Game), expected = copy(new Game().state);

  for (let i = 0; i < FUNCTIONS && JSON.stringify(expected).length < MAX_STATE; i++) {
    if (random() < 0.1) room = room.reload();
    const name = `seed ${seed}, function ${i}`, isTick = random() < 0.4;
    const model = { state: structuredClone(expected) }, constants = newConstants(), parts = partsOf(constants);
    const result = await Promise.resolve().then(() => new Script(name, model, constants, true, isTick).start()).catch((error) => error);
    const act = (object) => new Script(name, object, CONSTANTS, false, isTick).start();
    const outcome = await (isTick ? room.tick(act) : room.run(act)).catch((error) => ({ error }));

    const message = outcome.error?.cause.message ?? "", replacesPart = partsOf(constants).some((part, index) => part !== parts[index]);
    const changesConstant = replacesPart || JSON.stringify(constants) !== JSON.stringify(newConstants());
    if (/are the same object/.test(message)) {
      assert.ok(hasAlias(expected), name);
      ends.push("alias");
    } else if (changesConstant && Array.isArray(result)) {
      assert.match(message, /a constant that was changed/, name);
      ends.push("constant");
    } else if (/went to the built-in/.test(message) && result.code === "missing") {
      ends.push("missing"); // `__proto__` is not hidden on what the function has attached to an added object
    } else {
      assert.deepEqual(outcome.value ?? outcome.refused ?? "failed", Array.isArray(result) ? result : result.code ?? "failed", outcome.error ?? name);
      if (Array.isArray(result)) expected = stored(model.state, parts);
      ends.push(Array.isArray(result) ? "returned" : result.message);
    }
    assert.equal(JSON.stringify(room.state), JSON.stringify(expected), name);
    assert.deepEqual(identitiesOf(room.state), identitiesOf(expected), name);
  }
}

// A function works as on plain objects, or fails and changes nothing. No function changes a constant or a prototype.
test("random functions in several rooms match a plain model", async () => {
  const builtins = describeBuiltins(), ends = [];
  for (let seed = 0; seed < SEEDS; seed++) {
    await Promise.all(Array.from({ length: ROOMS }, (_, room) => play(`${seed}.${room}`, ends)));
    assert.equal(JSON.stringify(CONSTANTS), JSON.stringify(newConstants()), `seed ${seed}`);
    assert.deepEqual(CONSTANTS.map(Object.getOwnPropertyDescriptors), newConstants().map(Object.getOwnPropertyDescriptors));
    assert.deepEqual(describeBuiltins(), builtins);
  }
  assert.deepEqual([...new Set(ends)].sort(), ["a bug", "alias", "constant", "missing", "no", "returned", "the write would leave the state"]);
  assert.ok(ends.filter((end) => end === "returned").length > ends.length / 3);
});
