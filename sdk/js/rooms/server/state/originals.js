// The state has only copies of the objects that the constructor or a Draft adds. A game that keeps such an original, as for a physics body,
// would lose its writes silently. Adopting it as a twin would hide that until a restart, which does not repeat `join`, and rebuilds the body
// from the initial state. So the lost write is reported instead.

import { formatPath, partAt } from "./aliases.js";
import { isConstant } from "./constants.js";
import { forEachObject, shallowCopy } from "./shallow.js";
/** @import { Keys } from "./aliases.js" */

/** Keeps the cost of a tick constant. A room with more originals notices a lost write later. */
const CHECKS_PER_TICK = 16;

/** Watches the originals of one real-time room, without keeping them in memory. */
export class Originals {
  /** The place and content with which each was last added. @type {WeakMap<object, { keys: Keys, content: any, suspect?: string }>} */
  #added = new WeakMap();
  /** @type {Set<WeakRef<object>>} */
  #references = new Set();
  #registry = new FinalizationRegistry((/** @type {WeakRef<object>} */ reference) => this.#references.delete(reference));
  /** Those that the current round has yet to check. It is a copy, so that new objects cannot prolong it. @type {WeakRef<object>[]} */
  #round = [];
  #hasFound = false;

  /** @param {object} firstState the constructor's */
  watchInitial(firstState) {
    this.#watchDeeply(firstState, []);
  }

  /** Watches one level of an object, whose copy the state gets. @param {object} object @param {Keys} keys */
  watch(object, keys) {
    if (this.#hasFound || isConstant(object) || Object.isFrozen(object)) return;
    if (!this.#added.has(object)) {
      const reference = new WeakRef(object);
      this.#references.add(reference);
      this.#registry.register(object, reference);
    }
    this.#added.set(object, { keys, content: shallowCopy(object) });
  }

  /** Checks the next few originals, and returns the path of the room's first lost write, once. Call it after each tick. @param {object} state */
  findLostWrite(state) {
    if (!this.#round.length) this.#round = [...this.#references];
    for (const reference of this.#round.splice(-CHECKS_PER_TICK)) {
      const object = reference.deref(), added = object && this.#added.get(object);
      if (!added) continue;
      const { keys, content, suspect } = added, key = added.suspect = lostKeyOf(object, content, state, keys);
      // It must be lost twice, because the game may copy the value into the state in its next tick.
      if (key === undefined || suspect === undefined) continue;
      this.#hasFound = true;
      this.#references.clear();
      this.#round = [];
      return formatPath([...keys, Array.isArray(object) ? Number(key) : key]);
    }
    return undefined;
  }

  /** @param {object} object @param {Keys} keys */
  #watchDeeply(object, keys) {
    if (isConstant(object) || this.#added.has(object)) return;
    this.watch(object, keys);
    forEachObject(object, (part, key) => this.#watchDeeply(part, [...keys, key]));
  }
}

/** Finds a primitive that has changed in an original, but not in its place in the state. @param {any} object @param {any} content @param {object} state @param {Keys} keys */
function lostKeyOf(object, content, state, keys) {
  const names = Array.isArray(content) ? undefined : Object.keys(content), { length } = names ?? content;
  for (let i = 0; i < length; i++) {
    const key = names ? names[i] : i, old = content[key];
    if (object[key] !== old && old !== undefined && partAt(state, keys)?.[key] === old) return String(key);
  }
  return undefined;
}
