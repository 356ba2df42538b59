// A proxy is too slow for a tick. So a real-time room keeps a mutable copy of its state, and compares it with the snapshot after each use.

import { MAX_DEPTH, checkJSON, isContainer, isPrimitive } from "../../shared/json.js";
import { isShallowEqual, shallowCopy } from "../state/shallow.js";
import { Existing } from "../state/tag.js";

/**
 * What a mutable object held when it was last sealed.
 * @typedef {object} Cell
 * @property {object} owner changes when the Mirror discards its objects
 * @property {unknown[]} slots an array's sealed items, or a record's keys and sealed values in turn
 * @property {object | undefined} sealed
 * @property {number} pass the last `seal` that met the object
 */

class Mutable extends Existing {
  #cell;

  /** @param {object} object @param {Cell} cell */
  constructor(object, cell) {
    super(object);
    this.#cell = cell;
  }

  /** @param {object} object */
  static cellOf(object) {
    return #cell in object ? object.#cell : undefined;
  }
}

class Sealed extends Existing {
  #isSealed = true;

  /** @param {object} object */
  static has(object) {
    return #isSealed in object && object.#isSealed;
  }
}

/** Reports whether a Mirror has produced an object, which proves that it is deeply frozen JSON. */
export const isSealed = Sealed.has;

/** The content of each object when a tick or an input first added it. @type {WeakMap<object, object>} */
const firstContents = new WeakMap();

/** The mutable copy of one room's state. Each of its objects is its own, and is in one place. */
export class Mirror {
  /** @type {{ state: any }} */
  #root = { state: undefined };
  #owner = {};
  #pass = 0;
  /** The snapshot's state that the copy equals. @type {object | undefined} */
  #source;
  /** @type {(topic: string, text: string) => void} */
  #warn = () => {};

  /** Returns the holder of the mutable state. Only the parts that other functions have changed are copied again. @param {object} state */
  open(state) {
    if (state !== this.#source) this.#root = { state: this.#thaw(state, this.#root.state) };
    this.#source = state;
    return this.#root;
  }

  /**
   * Returns the frozen state, which shares its unchanged parts with the previous one. It throws if JSON cannot hold the state.
   * @param {(topic: string, text: string) => void} warn @returns {object}
   */
  seal(warn) {
    const { state } = this.#root;
    if (typeof state !== "object" || !state) throw new TypeError(`the state must be an object or an array, got ${state === null ? null : typeof state}`);
    this.#pass++;
    this.#warn = warn;
    return this.#source = this.#sealPart(this.#root, "state", state, 0);
  }

  /** Call it after a function has failed. No object is kept, because the function may write later, or may have written what `seal` cannot see. */
  discard() {
    this.#root = { state: undefined };
    this.#owner = {};
    this.#source = undefined;
  }

  /** @param {any} frozen @param {any} old the mutable object in its place @returns {unknown} */
  #thaw(frozen, old) {
    if (typeof frozen !== "object" || !frozen) return frozen;
    const cell = typeof old === "object" && old ? Mutable.cellOf(old) : undefined;
    if (cell && cell.sealed === frozen) return old;

    const isArray = Array.isArray(frozen), slots = isArray ? [...frozen] : Object.entries(frozen).flat();
    /** @type {any} */
    const object = isArray ? [] : {};
    for (const key of isArray ? slots.keys() : Object.keys(frozen)) object[key] = this.#thaw(frozen[key], cell && old[key]);
    return new Mutable(object, { owner: this.#owner, slots, sealed: isSealed(frozen) ? frozen : undefined, pass: 0 });
  }

  /** @param {any} parent @param {string | number} key @param {object} part @param {number} depth @returns {object} */
  #sealPart(parent, key, part, depth) {
    let cell = Mutable.cellOf(part);
    if (!cell || cell.owner !== this.#owner || cell.pass === this.#pass) {
      this.#checkAdded(part, key, cell?.owner === this.#owner);
      cell = { owner: this.#owner, slots: [], sealed: undefined, pass: 0 };
      part = parent[key] = new Mutable(shallowCopy(part), cell);
    }
    if (depth > MAX_DEPTH) this.#fail();

    cell.pass = this.#pass;
    const isChanged = Array.isArray(part) ? this.#compareItems(part, cell.slots, depth + 1) : this.#compareFields(part, cell.slots, depth + 1);
    if (!isContainer(part)) this.#fail(); // a write to __proto__
    if (cell.sealed && !isChanged) return cell.sealed;
    return cell.sealed = Object.freeze(new Sealed(Array.isArray(part) ? [...cell.slots] : recordOf(cell.slots)));
  }

  /** Updates the slots, and reports whether any has changed. @param {unknown[]} items @param {unknown[]} slots @param {number} depth */
  #compareItems(items, slots, depth) {
    let isChanged = items.length !== slots.length;
    for (let i = 0; i < items.length; i++) {
      const item = items[i], isObject = typeof item === "object" && item !== null, value = isObject ? this.#sealPart(items, i, item, depth) : item;
      if (value === slots[i] && value !== undefined) continue;
      if (!isObject && !isPrimitive(value)) this.#fail();
      slots[i] = value;
      isChanged = true;
    }
    if (isChanged) slots.length = items.length;
    return isChanged;
  }

  /** @param {any} record @param {unknown[]} slots @param {number} depth */
  #compareFields(record, slots, depth) {
    let size = 0, isChanged = false;
    for (const key in record) {
      const part = record[key], isObject = typeof part === "object" && part !== null, value = isObject ? this.#sealPart(record, key, part, depth) : part;
      if (value === undefined) {
        delete record[key];
        continue;
      }
      if (slots[size] !== key || slots[size + 1] !== value) {
        if (!isObject && !isPrimitive(value) || key === "__proto__") this.#fail();
        slots[size] = key;
        slots[size + 1] = value;
        isChanged = true;
      }
      size += 2;
    }
    if (size === slots.length) return isChanged;
    slots.length = size;
    return true;
  }

  /** @param {object} part @param {string | number} key @param {boolean} isAlias */
  #checkAdded(part, key, isAlias) {
    if (!isContainer(part)) this.#fail();
    const first = firstContents.get(part), place = `the object under the key ${JSON.stringify(key)}`;
    if (isAlias) this.#warn("alias", `${place} is in the state twice, but becomes two when the function ends; store an ID to refer to it`);
    else if (!first) firstContents.set(part, shallowCopy(part));
    else if (!isShallowEqual(part, first)) this.#warn("shared", `${place} was added before and has changed, so it may carry another room's data; assign copy(value) instead`);
  }

  /** @returns {never} */
  #fail() {
    checkJSON(this.#root.state, "state"); // it names the invalid part
    throw new TypeError("the state has a value that JSON cannot hold");
  }
}

/** @param {any[]} slots */
function recordOf(slots) {
  /** @type {Record<string, unknown>} */
  const record = {};
  for (let i = 0; i < slots.length; i += 2) record[slots[i]] = slots[i + 1];
  return record;
}
