/** @import { Origin } from "./constants.js" */

/** A base class whose subclasses add their fields to an existing object. */
export class Existing {
  /** @param {object} object */
  constructor(object) {
    return object;
  }
}

/** Attaches an Origin to its object as a private field. No other code can see that, and it is much cheaper than a WeakMap. */
export class Tag extends Existing {
  /** @type {WeakMap<object, Origin>} */
  static #ofInextensible = new WeakMap();
  #origin;

  /** @param {Origin} origin */
  constructor(origin) {
    super(origin.object);
    this.#origin = origin;
  }

  /** @param {Origin} origin */
  static attach(origin) {
    return Object.isExtensible(origin.object) ? new Tag(origin) : Tag.#ofInextensible.set(origin.object, origin);
  }

  /** @param {object} object */
  static of(object) {
    return #origin in object ? object.#origin : Object.isExtensible(object) ? undefined : Tag.#ofInextensible.get(object);
  }
}
