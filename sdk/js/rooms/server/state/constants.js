// A function fails if it adds a shared object to its state, and that object has changed. An object is shared if it is a constant, which
// means that it existed when the backend started, or if another room has added it first. A changed constant is also reset.

import { types } from "node:util";
import { isContainer } from "../../shared/json.js";
import { withParts } from "./aliases.js";
import { liveObjects } from "./live-objects.js";
import { forEachObject, isShallowEqual, reset, shallowCopy } from "./shallow.js";
import { Tag } from "./tag.js";
import { Mutable, disown } from "./twins.js";
/** @import { Place } from "./seal.js" */

/** Only errors need a path, so it is computed on demand. @typedef {() => string} Path */

const REMEDY = "use copy(value) before you change it or add it to the state";
/** Replaces the room of an object once a second room has added it, because the first can then receive the second's data. */
const SEVERAL_ROOMS = Symbol("several rooms");

/** One level of each constant, as it was at startup. @type {WeakMap<object, object>} */
const contents = new WeakMap();
/** @type {boolean | undefined} */
let hasRecord;

/** @param {object} object */
export const isConstant = (object) => contents.has(object);

/** Makes the plain objects that exist now constants, and reports whether the runtime could list them. It walks the whole heap. */
export function recordConstants() {
  const objects = liveObjects();
  for (const object of objects ?? []) {
    if (!contents.has(object) && isMutableData(object)) contents.set(object, shallowCopy(object));
  }
  return Boolean(objects);
}

/** A second record would mistake the objects of running rooms for constants. @param {{ warn: (line: string) => void }} log */
export function recordConstantsOnce(log) {
  if (hasRecord !== undefined) return;
  hasRecord = recordConstants();
  if (hasRecord) return;
  log.warn("trunkline: this runtime cannot list the program's constants, so a changed one can carry a room's data into another room; " +
    "run the backend on Node.js, or freeze your constants deeply");
}

/** It runs no getter and no trap. @param {object} object */
function isMutableData(object) {
  if (types.isProxy(object) || Object.isFrozen(object)) return false;
  const prototype = Object.getPrototypeOf(object);
  if (prototype === Array.prototype) return Array.isArray(object);
  if (prototype !== Object.prototype) return false;
  return Object.values(Object.getOwnPropertyDescriptors(object)).every(({ get, value }) => !get && typeof value !== "function");
}

/** Returns the objects that two initial states of a class have in common. @param {object} state @param {object} other */
export function commonParts(state, other) {
  const others = withParts(undefined, other);
  return [...withParts(undefined, state)].filter((part) => others.has(part) && isContainer(part));
}

/**
 * Runs a room's constructor. If that changes an object that the class's initial states share, it undoes the change and throws.
 * @template T @param {string} className @param {object[]} shared @param {() => T} construct
 */
export function guardConstructor(className, shared, construct) {
  const before = shared.map(shallowCopy);
  let object, changed;
  try {
    object = construct();
  } finally {
    changed = shared.filter((part, i) => reset(part, before[i]));
  }
  if (!changed.length) return object;
  throw new TypeError(`constructing ${className} changes a constant in its initial state. It could carry one room's data into another; ${REMEDY}`);
}

/** One level of an object, as it was when it was first seen. */
export class Origin {
  /** How often the constant has been reset. */
  resets = 0;
  /** The last Draft that has tracked the object's parts. */
  draftID = 0;
  /** Where the running Sealer has met the object. @type {Place | undefined} */
  place;

  /** @param {object} object @param {symbol} room */
  constructor(object, room) {
    const recorded = contents.get(object);
    /** @type {object} */
    this.object = object;
    /** The room that has added it, or SEVERAL_ROOMS. A constant has none. */
    this.room = recorded ? undefined : room;
    this.content = recorded ?? shallowCopy(object);
    Tag.attach(this);
  }
}

/** Watches the shared objects that one function adds to its state. */
export class ConstantGuard {
  #room;
  #warn;
  /** @type {Map<Origin, { path: Path, resets: number, mayReset: boolean }> | undefined} */
  #shared;
  #hasThrown = false;
  #hasEnded = false;
  #isUndoQueued = false;

  /** @param {symbol} room @param {(text: string) => void} warn */
  constructor(room, warn) {
    this.#room = room;
    this.#warn = warn;
  }

  /** Takes note of one level of an added object. @param {object} object @param {Path} path */
  note(object, path) {
    const origin = Tag.of(object) ?? new Origin(object, this.#room);
    if (origin.room === this.#room || this.#shared?.has(origin)) return origin;
    if (origin.room) origin.room = SEVERAL_ROOMS;
    // An earlier change to an object that is no constant may be the program's own, unless the first room's ticks have been using it.
    const mayReset = !origin.room || disown(object) || isShallowEqual(object, origin.content);
    this.#shared ??= new Map();
    this.#shared.set(origin, { path, resets: origin.resets, mayReset });
    if (this.#hasEnded) this.#undoSoon();
    return origin;
  }

  /** Takes note of the shared objects anywhere in a value that no engine will seal. @param {object} root */
  search(root) {
    const objects = new Set([root]);
    for (const object of objects) {
      if (types.isProxy(object) || !isContainer(object)) continue;
      if (isConstant(object) || Tag.of(object)) this.note(object, () => "the state");
      forEachObject(object, (part) => objects.add(part));
    }
  }

  /** Reports whether an object must not change, so that each place in a state can get a copy of its own. @param {Origin} origin */
  isReadOnly({ object, room }) {
    return room !== this.#room || Object.isFrozen(object);
  }

  /** Throws if a shared object has changed. While the function awaited, another one may have reset it, and so erased the evidence. */
  check() {
    for (const [origin, { path, resets }] of this.#shared ?? []) {
      if (origin.resets === resets && isShallowEqual(origin.object, origin.content)) continue;
      this.#hasThrown = true;
      const problem = origin.room ? "an object that another room has added too, and that was changed" : "a constant that was changed, and is now reset";
      throw new TypeError(`${path()} is or contains ${problem}. It could carry one room's data into another; ${REMEDY}`);
    }
  }

  /** @param {boolean} hasSucceeded */
  end(hasSucceeded) {
    this.#hasEnded = true;
    if (!hasSucceeded) this.undo();
  }

  /** Resets the constants that have changed, and undoes the function's writes to other shared objects. */
  undo() {
    for (const [origin, { path, mayReset }] of this.#shared ?? []) {
      if (!mayReset) continue;
      // The function or the first room may have removed a part, and changed it.
      forEachObject(origin.content, (part) => (isConstant(part) || Mutable.cellOf(part)) && this.note(part, path));
      if (!reset(origin.object, origin.content)) continue;
      origin.resets++;
      if (!this.#hasThrown) this.#warn(`${path()} is or contains a constant that was changed, and is now reset; ${REMEDY}`);
    }
  }

  /** Code that has outlived its function is about to write to what it adds. */
  #undoSoon() {
    if (this.#isUndoQueued) return;
    this.#isUndoQueued = true;
    queueMicrotask(() => {
      this.undo();
      this.#isUndoQueued = false;
    });
  }
}
