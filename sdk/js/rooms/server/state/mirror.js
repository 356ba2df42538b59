// A proxy is too slow for a tick. So a real-time room keeps a mutable copy of its state, and compares it with the snapshot after each use.

import { types } from "node:util";
import { MAX_DEPTH, checkJSON, isContainer, isPrimitive } from "../../shared/json.js";
import { aliasError, aliasedIn, formatPath, placesOf, setAliased, withParts } from "./aliases.js";
import { findName, namedKeyError } from "./named-keys.js";
import { checkRoot, isTooDeep } from "./seal.js";
import { shallowCopy } from "./shallow.js";
import { Thawer } from "./thaw.js";
import { Mutable, Sealed } from "./twins.js";
/** @import { ConstantGuard } from "./constants.js" */
/** @import { Engine, Guards, Transaction } from "./engine.js" */
/** @import { Cell, Owner } from "./twins.js" */

/**
 * The mutable copy of one room's state. It has one object for each object of the snapshot, even if that is in several places, and keeps it
 * through failures and other functions' changes. A room runs one function at a time, so the Mirror is its own transaction.
 * @implements {Engine}
 * @implements {Transaction}
 */
export class Mirror {
  /** @type {any} */
  state;
  /** @type {Owner} */
  #owner = { isDirty: false };
  #pass = 0;
  /** The snapshot's state that the copy equals. @type {object | undefined} */
  #source;
  /** The state with which the running function began. */
  #before = {};
  /** How many failed functions are still running. */
  #lateWriters = 0;
  #constants = /** @type {ConstantGuard} */ (/** @type {unknown} */ (undefined));
  /** The objects of `#source` that are in several places. @type {Set<object> | undefined} */
  #aliased;
  /** The same for the state that is being sealed. @type {Set<object> | undefined} */
  #nextAliased;
  /** The copies of the added objects that cannot be adopted in place. @type {Map<object, object>} */
  #copies = new Map();
  /** The mutable objects that were in several places, and that the function has changed. @type {Set<object> | undefined} */
  #written;
  /** The walk with which the running function began, if it needed one. @type {Thawer | undefined} */
  #thawer;

  /** @param {object} state @param {Guards} guards */
  begin(state, { constants }) {
    this.#constants = constants;
    this.#before = state;
    if (this.#lateWriters) this.#owner.isDirty = true;
    if (state !== this.#source || this.#owner.isDirty) this.#thawer = this.#thaw(state);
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

  /** @param {boolean} hasSucceeded */
  end(hasSucceeded) {
    if (this.#copies.size) this.#copies.clear();
    this.#written = undefined;
    if (!hasSucceeded) this.#undo();
    this.#thawer = undefined;
  }

  /** Undoes what a failed function writes until it has settled. @param {PromiseLike<unknown>} running */
  undoLateWrites(running) {
    const settle = () => {
      this.#lateWriters--;
      this.#owner.isDirty = true;
    };
    this.#lateWriters++;
    Promise.resolve(running).then(settle, settle);
  }

  #undo() {
    this.#thawer?.linkTwins();
    this.#owner.isDirty = true;
    const thawer = this.#thaw(this.#before), { removed } = thawer;
    thawer.linkTwins();
    if (removed.length) this.#constants.search(removed);
  }

  /** @param {object} state */
  #thaw(state) {
    const thawer = new Thawer(this.#owner, ++this.#pass, aliasedIn(state));
    this.state = thawer.thaw(state, this.state);
    this.#aliased = thawer.aliased;
    this.#source = state;
    this.#owner.isDirty = false;
    return thawer;
  }

  /** @param {any} parent @param {string | number} key @param {object} part @param {number} depth @returns {object} */
  #sealPart(parent, key, part, depth) {
    let cell = Mutable.cellOf(part);
    if (!cell || cell.owner !== this.#owner) {
      const adopted = this.#adopt(part);
      if (adopted !== part) parent[key] = adopted;
      part = adopted;
      cell = /** @type {Cell} */ (Mutable.cellOf(part));
    }
    if (cell.pass === this.#pass) return this.#sealAgain(part, /** @type {object} */ (cell.sealed), depth);
    if (depth > MAX_DEPTH) this.#fail();

    const isChanged = this.#compare(part, cell, depth + 1);
    cell.pass = this.#pass; // not earlier, so that a cycle exceeds the depth
    if (cell.sealed && !isChanged) return cell.sealed;
    if (cell.sealed && this.#aliased?.has(cell.sealed)) (this.#written ??= new Set()).add(part);
    return cell.sealed = Object.freeze(Array.isArray(part) ? new Sealed([...cell.slots], part) : sealedRecordOf(cell.slots, part));
  }

  /** Updates the slots, and reports whether any has changed. @param {object} part @param {Cell} cell @param {number} depth */
  #compare(part, cell, depth) {
    try {
      const isChanged = Array.isArray(part) ? this.#compareItems(part, cell.slots, depth) : this.#compareFields(part, cell.slots, depth);
      if (!isContainer(part)) this.#fail(); // a write to __proto__
      return isChanged;
    } catch (error) {
      cell.sealed = undefined; // some slots are already updated
      throw error;
    }
  }

  /** Takes over an object that the function has added, because the game may keep it. A constant or a frozen one is copied. @param {object} added */
  #adopt(added) {
    const known = this.#copies.get(added);
    if (known) return known;
    if (!isContainer(added)) this.#fail();
    this.#checkNames(added);

    let object = added;
    const origin = this.#constants.note(added, () => this.#pathsOf(object)[0] ?? "the state"), isReadOnly = this.#constants.isReadOnly(origin);
    if (isReadOnly || Mutable.cellOf(added) || !Object.isExtensible(added) || types.isProxy(added)) {
      object = shallowCopy(added);
      if (!isReadOnly) this.#copies.set(added, object);
    }
    return new Mutable(object, { owner: this.#owner, slots: [], sealed: undefined, pass: 0 });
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

  /** @param {unknown[]} items @param {unknown[]} slots @param {number} depth */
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

/** It marks the record while that is empty, because V8 is slow to add a private field to objects of many shapes. @param {any[]} slots @param {object} twin */
function sealedRecordOf(slots, twin) {
  /** @type {any} */
  const record = new Sealed({}, twin);
  for (let i = 0; i < slots.length; i += 2) record[slots[i]] = slots[i + 1];
  return record;
}
