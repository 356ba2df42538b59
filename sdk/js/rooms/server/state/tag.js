/** @import { TrackedObject } from "./tracked-object.js" */

/** A base class whose subclasses add their fields to an existing object. */
export class Existing {
  /** @param {object} object */
  constructor(object) {
    return object;
  }
}

/** Attaches a TrackedObject to its object as a private field. No other code can see that, and it is much cheaper than a WeakMap. */
export class Tag extends Existing {
  /** @type {WeakMap<object, TrackedObject>} */
  static #ofInextensible = new WeakMap();
  #tracked;

  /** @param {TrackedObject} tracked */
  constructor(tracked) {
    super(tracked.object);
    this.#tracked = tracked;
  }

  /** @param {TrackedObject} tracked */
  static attach(tracked) {
    return Object.isExtensible(tracked.object) ? new Tag(tracked) : Tag.#ofInextensible.set(tracked.object, tracked);
  }

  /** @param {object} object */
  static of(object) {
    return #tracked in object ? object.#tracked : Object.isExtensible(object) ? undefined : Tag.#ofInextensible.get(object);
  }
}
