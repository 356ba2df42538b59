// Links the frozen objects of a real-time room's snapshots to their twins: the mutable objects on which its ticks run.

import { Existing } from "./tag.js";

/**
 * What a mutable object held when it was last sealed.
 * @typedef {object} Cell
 * @property {Owner | undefined} owner undefined once the object has been taken from its Mirror
 * @property {unknown[]} slots an array's sealed items, or a record's keys and sealed values in turn
 * @property {object | undefined} sealed the frozen object that the slots describe, if `finish` may return it
 * @property {number} pass the last walk that has visited the object
 */
/** Stands for a Mirror, without keeping it in memory. `isDirty` means that any of its objects may differ from the snapshot. @typedef {{ isDirty: boolean }} Owner */

export class Mutable extends Existing {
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

/** Marks what a Mirror seals. Ticks seal too many objects for a WeakMap. */
export class Sealed extends Existing {
  /** The twins of the objects that were loaded, or that a Draft has sealed. @type {WeakMap<object, object>} */
  static #otherTwins = new WeakMap();
  #twin;

  /** @param {object} object @param {object} twin */
  constructor(object, twin) {
    super(object);
    this.#twin = twin;
  }

  /** @param {object} object */
  static has(object) {
    return #twin in object;
  }

  /** @param {object} frozen */
  static twinOf(frozen) {
    return #twin in frozen ? frozen.#twin : Sealed.#otherTwins.get(frozen);
  }

  /** @param {object} frozen @param {object} twin */
  static link(frozen, twin) {
    if (#twin in frozen) frozen.#twin = twin;
    else Sealed.#otherTwins.set(frozen, twin);
  }
}

/** Reports whether a Mirror has produced an object, which proves that it is deeply frozen JSON. */
export const isSealed = Sealed.has;

/** Gives a Draft's new version of an object the twin of the old one, if that has any. @param {object} base @param {object} result */
export function passTwin(base, result) {
  const twin = Sealed.twinOf(base);
  if (twin) Sealed.link(result, twin);
}

/** Takes an object from its Mirror, which replaces it before the next tick. Reports whether a Mirror had it. @param {object} object */
export function disown(object) {
  const cell = Mutable.cellOf(object);
  if (!cell?.owner) return false;
  cell.owner.isDirty = true;
  cell.owner = undefined;
  return true;
}
