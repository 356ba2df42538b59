// Makes a Mirror's objects equal a snapshot again. It writes to them in place, because a game may have kept references to them.

import { withParts } from "./aliases.js";
import { isName } from "./named-keys.js";
import { Mutable, Sealed, isSealed } from "./twins.js";
/** @import { Cell, Owner } from "./twins.js" */

const METHODS = Object.getOwnPropertyNames(Array.prototype).filter(isName);

/** One walk over a snapshot. Unless the owner is dirty, it skips the parts that the Mirror has sealed and no other function has changed. */
export class Thawer {
  /** The frozen objects that are in several places. @type {Set<object> | undefined} */
  aliased;
  #owner;
  #pass;
  #candidates;
  /** The objects whose places were overwritten. @type {object[]} */
  #displaced = [];
  /** The new twins that have no link yet, by their frozen objects. @type {Map<object, object>} */
  #unlinked = new Map();

  /** @param {Owner} owner @param {number} pass @param {Set<object> | undefined} candidates the frozen objects that may be in several places */
  constructor(owner, pass, candidates) {
    this.#owner = owner;
    this.#pass = pass;
    this.#candidates = candidates;
  }

  /** The objects that the walk has removed from the mutable state. */
  get removed() {
    return this.#displaced.filter((object) => !this.#hasVisited(Mutable.cellOf(object)));
  }

  /**
   * Links the new twins. Call it unless `finish` has replaced their frozen objects. Linking them all would slow down every later tick,
   * because the garbage collector scatters the values of a WeakMap in memory.
   */
  linkTwins() {
    for (const [frozen, twin] of this.#unlinked) Sealed.link(frozen, twin);
  }

  /** Returns the mutable form of a frozen value. @param {unknown} frozen @param {unknown} present what its place holds @returns {any} */
  thaw(frozen, present) {
    const value = typeof frozen === "object" && frozen ? this.#thawObject(frozen) : frozen;
    if (value !== present) this.#displace(present);
    return value;
  }

  /** @param {object} frozen @returns {object} */
  #thawObject(frozen) {
    const twin = this.#unlinked.get(frozen) ?? Sealed.twinOf(frozen), cell = twin && Mutable.cellOf(twin);
    if (!twin || cell?.owner !== this.#owner) return this.#create(frozen);
    if (cell.pass === this.#pass) {
      this.aliased = withParts(this.aliased, frozen);
      return twin;
    }

    const isCurrent = cell.sealed === frozen;
    if (isCurrent && !this.#owner.isDirty && !this.#candidates) return twin;
    if (!Object.isExtensible(twin)) return this.#create(frozen); // the game has frozen it
    cell.pass = this.#pass;
    if (!isCurrent) this.#describe(frozen, cell);
    if (this.#owner.isDirty) resetPrototype(twin);
    this.#fill(twin, cell.slots);
    if (this.#owner.isDirty && Array.isArray(twin)) deleteNames(twin);
    return twin;
  }

  /** @param {object} frozen */
  #create(frozen) {
    /** @type {Cell} */
    const cell = { owner: this.#owner, slots: [], sealed: undefined, pass: this.#pass };
    const twin = new Mutable(Array.isArray(frozen) ? [] : {}, cell);
    this.#describe(frozen, cell);
    if (cell.sealed) Sealed.link(frozen, twin);
    else this.#unlinked.set(frozen, twin);
    this.#fill(twin, cell.slots);
    return twin;
  }

  /** The next `finish` seals most objects from a Draft again, so that views can trust them. @param {object} frozen @param {Cell} cell */
  #describe(frozen, cell) {
    cell.slots = Array.isArray(frozen) ? [...frozen] : slotsOf(frozen);
    cell.sealed = isSealed(frozen) || this.#candidates?.has(frozen) ? frozen : undefined;
  }

  /** @param {object} twin @param {unknown[]} slots */
  #fill(twin, slots) {
    if (Array.isArray(twin)) this.#fillItems(twin, slots);
    else this.#fillFields(twin, slots);
  }

  /** @param {unknown[]} items @param {unknown[]} slots */
  #fillItems(items, slots) {
    for (let i = 0; i < slots.length; i++) {
      const present = items[i], item = this.thaw(slots[i], present);
      if (item !== present) items[i] = item;
    }
    if (items.length === slots.length) return;
    for (const extra of Object.values(items).slice(slots.length)) this.#displace(extra); // a client's index may have made the list huge and sparse
    items.length = slots.length;
  }

  /** It restores the order of the keys too. @param {any} record @param {any[]} slots */
  #fillFields(record, slots) {
    let i = 0, isInOrder = true;
    for (const key in record) {
      const present = record[key];
      isInOrder &&= key === slots[i];
      if (isInOrder) {
        const value = this.thaw(slots[i + 1], present);
        if (value !== present) Reflect.set(record, key, value); // a getter would throw
        i += 2;
      } else {
        this.#displace(present);
        Reflect.deleteProperty(record, key);
      }
    }
    for (; i < slots.length; i += 2) record[slots[i]] = this.thaw(slots[i + 1], undefined);
  }

  /** @param {unknown} value */
  #displace(value) {
    if (typeof value === "object" && value) this.#displaced.push(value);
  }

  /** @param {Cell | undefined} cell */
  #hasVisited(cell) {
    return cell?.owner === this.#owner && cell.pass === this.#pass;
  }
}

/** @param {any} record */
function slotsOf(record) {
  const slots = [];
  for (const key of Object.keys(record)) slots.push(key, record[key]);
  return slots;
}

/** Undoes a write to `__proto__`. @param {object} twin */
function resetPrototype(twin) {
  const isArray = Array.isArray(twin), prototype = Object.getPrototypeOf(twin), expected = isArray ? Array.prototype : Object.prototype;
  if (prototype !== expected && (prototype || isArray)) Object.setPrototypeOf(twin, expected);
}

/** Undoes writes beside a list's items. Listing the keys of a long list is slow, so that loses only those that hide a method. @param {unknown[]} items */
function deleteNames(items) {
  const names = items.length < METHODS.length ? Object.keys(items).slice(items.length) : METHODS;
  for (const name of names) if (Object.hasOwn(items, name)) Reflect.deleteProperty(items, name);
}
