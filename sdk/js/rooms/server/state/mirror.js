// A proxy is too slow for a tick. So a real-time room keeps a mutable copy of its state, and compares it with the snapshot after each use.

import { MAX_DEPTH, checkJSON, isContainer, isPrimitive } from "../../shared/json.js";
import { aliasError, aliasedIn, formatPath, placesOf, setAliased, withParts } from "./aliases.js";
import { findName, namedKeyError } from "./named-keys.js";
import { checkRoot, isTooDeep } from "./seal.js";
import { shallowCopy } from "./shallow.js";
import { Existing } from "./tag.js";
/** @import { ConstantGuard } from "./constants.js" */
/** @import { Engine, Guards, Transaction } from "./engine.js" */

/**
 * What a mutable object held when it was last sealed.
 * @typedef {object} Cell
 * @property {object} owner changes when the Mirror discards its objects
 * @property {unknown[]} slots an array's sealed items, or a record's keys and sealed values in turn
 * @property {object | undefined} sealed
 * @property {number} pass the last `finish` that has sealed the object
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

/**
 * The mutable copy of one room's state. It has one object for each object of the snapshot, even if that is in several places. A room runs
 * one function at a time, so the Mirror is its own transaction.
 * @implements {Engine}
 * @implements {Transaction}
 */
export class Mirror {
  /** @type {any} */
  state;
  #owner = {};
  #pass = 0;
  /** The snapshot's state that the copy equals. @type {object | undefined} */
  #source;
  #constants = /** @type {ConstantGuard} */ (/** @type {unknown} */ (undefined));
  /** The objects of `#source` that are in several places. @type {Set<object> | undefined} */
  #aliased;
  /** The same for the state that is being sealed. @type {Set<object> | undefined} */
  #nextAliased;
  /** The copies of the objects that are being thawed or added. @type {Map<object, object>} */
  #copies = new Map();
  /** The mutable objects that were in several places, and that the function has changed. @type {Set<object> | undefined} */
  #written;

  /** Only the parts that other functions have changed are copied again. @param {object} state @param {Guards} guards */
  begin(state, { constants }) {
    this.#constants = constants;
    if (state === this.#source) return this;
    this.#aliased = undefined;
    this.state = this.#thaw(state, this.state, aliasedIn(state));
    this.#source = state;
    this.#copies.clear();
    return this;
  }

  finish() {
    checkRoot(this.state);
    this.#pass++;
    this.#nextAliased = undefined;
    const state = this.#sealPart(this, "state", this.state, 0);
    this.#aliased = this.#nextAliased;
    setAliased(state, this.#aliased);
    this.#source = state;
    return state;
  }

  findFrozen() {
    return [];
  }

  /** A failure discards every object, because the function may write later, or may have written what `finish` cannot see. @param {boolean} hasSucceeded */
  end(hasSucceeded) {
    if (this.#copies.size) this.#copies.clear();
    this.#written = undefined;
    if (hasSucceeded) return;
    this.#constants.search([this.state]);
    this.state = undefined;
    this.#owner = {};
    this.#source = undefined;
  }

  /** @param {any} frozen @param {any} old the mutable object in its place @param {Set<object> | undefined} candidates may be in several places @returns {unknown} */
  #thaw(frozen, old, candidates) {
    if (typeof frozen !== "object" || !frozen) return frozen;
    const isCandidate = candidates?.has(frozen), twin = isCandidate && this.#copies.get(frozen);
    if (twin) {
      this.#aliased = withParts(this.#aliased, frozen);
      return twin;
    }

    const cell = typeof old === "object" && old ? Mutable.cellOf(old) : undefined, isCurrent = cell?.sealed === frozen;
    if (isCurrent && !candidates) return old;
    const isArray = Array.isArray(frozen), object = isCurrent ? old : this.#newObject(frozen, isCandidate || isSealed(frozen));
    for (const key of isArray ? frozen.keys() : Object.keys(frozen)) object[key] = this.#thaw(frozen[key], cell && old[key], candidates);
    if (isCandidate) this.#copies.set(frozen, object);
    return object;
  }

  /** @param {object} frozen @param {boolean} isKept whether `finish` returns `frozen` itself if nothing changes */
  #newObject(frozen, isKept) {
    const isArray = Array.isArray(frozen), slots = isArray ? [...frozen] : Object.entries(frozen).flat();
    return new Mutable(isArray ? [] : {}, { owner: this.#owner, slots, sealed: isKept ? frozen : undefined, pass: 0 });
  }

  /** @param {any} parent @param {string | number} key @param {object} part @param {number} depth @returns {object} */
  #sealPart(parent, key, part, depth) {
    let cell = Mutable.cellOf(part);
    if (!cell || cell.owner !== this.#owner) {
      part = parent[key] = this.#adopt(part);
      cell = /** @type {Cell} */ (Mutable.cellOf(part));
    }
    if (cell.pass === this.#pass) return this.#sealAgain(part, /** @type {object} */ (cell.sealed), depth);
    if (depth > MAX_DEPTH) this.#fail();

    const isChanged = Array.isArray(part) ? this.#compareItems(part, cell.slots, depth + 1) : this.#compareFields(part, cell.slots, depth + 1);
    if (!isContainer(part)) this.#fail(); // a write to __proto__
    cell.pass = this.#pass; // not earlier, so that a cycle exceeds the depth
    if (cell.sealed && !isChanged) return cell.sealed;
    if (cell.sealed && this.#aliased?.has(cell.sealed)) (this.#written ??= new Set()).add(part);
    return cell.sealed = Object.freeze(Array.isArray(part) ? new Sealed([...cell.slots]) : sealedRecordOf(cell.slots));
  }

  /** Returns the Mirror's own copy of an object that the function has added. @param {object} added */
  #adopt(added) {
    const known = this.#copies.get(added);
    if (known) return known;
    if (!isContainer(added)) this.#fail();
    this.#checkNames(added);
    const object = new Mutable(shallowCopy(added), { owner: this.#owner, slots: [], sealed: undefined, pass: 0 });
    const origin = this.#constants.note(added, () => this.#pathsOf(object)[0] ?? "the state");
    if (!this.#constants.isReadOnly(origin)) this.#copies.set(added, object);
    return object;
  }

  /** Seals an object in its second place. @param {object} part @param {object} sealed @param {number} depth */
  #sealAgain(part, sealed, depth) {
    if (this.#written?.has(part)) {
      const [first, second] = this.#pathsOf(part);
      throw aliasError(first, second);
    }
    if (isTooDeep(sealed, depth)) this.#fail();
    this.#nextAliased = withParts(this.#nextAliased, sealed);
    return sealed;
  }

  /** @param {object} object */
  #pathsOf(object) {
    const places = placesOf(this.state, new Set([object]));
    return places.get(object)?.map(formatPath) ?? [];
  }

  /** Updates the slots, and reports whether any has changed. @param {unknown[]} items @param {unknown[]} slots @param {number} depth */
  #compareItems(items, slots, depth) {
    if (!items.length) this.#checkNames(items);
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

  /** @param {object} part */
  #checkNames(part) {
    const name = findName(part);
    if (name) throw namedKeyError(this.#pathsOf(part)[0] ?? "state", name);
  }

  /** @returns {never} */
  #fail() {
    checkJSON(this.state, "state"); // it names the invalid part
    throw new TypeError("the state has a value that JSON cannot hold");
  }
}

/** It marks the record while that is empty, because V8 is slow to add a private field to objects of many shapes. @param {any[]} slots */
function sealedRecordOf(slots) {
  /** @type {any} */
  const record = new Sealed({});
  for (let i = 0; i < slots.length; i += 2) record[slots[i]] = slots[i + 1];
  return record;
}
