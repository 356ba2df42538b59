import { isContainer, step } from "../shared/json.js";
import { indexOrKey } from "./guard.js";
import { isShallowEqual, originalOf, shallowCopy } from "./loans.js";

/**
 * @typedef {object} Source
 * @property {(value: unknown) => any} unwrap
 * @property {(object: object) => object} contentOf
 * @property {(object: object) => Iterable<string> | undefined} touchedKeysOf is undefined for an object that is not an Immer draft
 */
/** A position in the state. The root has none. @typedef {{ parent: Place, container: object, key: string } | undefined} Place */

/** The content that each added object had outside the room, the last time that a function added it. @type {WeakMap<object, object>} */
const lastContent = new WeakMap();

/** Replaces the objects that a function added to its draft with copies, and warns about the kinds of sharing that cause bugs. */
export class Detachment {
  /** The path of the first frozen object that was added. @type {string | undefined} */
  frozenPath;
  #warn;
  #source;
  /** @type {Map<object, { place: Place, result: object }>} */
  #seen = new Map();

  /** @param {(topic: string, warning: string) => void} warn @param {Source} source */
  constructor(warn, source) {
    this.#warn = warn;
    this.#source = source;
  }

  /** Returns a copy of an added object, or a draft whose added objects are replaced. @param {unknown} value @param {Place} [place] */
  detach(value, place) {
    if (!isContainer(value)) return value;
    const object = this.#source.unwrap(value), seen = this.#seen.get(object);
    if (seen) {
      if (!Object.isFrozen(object)) this.#warnOfAlias(seen.place, place);
      return seen.result;
    }

    const touched = this.#source.touchedKeysOf(object), result = touched ? object : this.#copy(object, place);
    this.#seen.set(object, { place, result });
    for (const key of touched ?? Object.keys(result)) {
      const part = result[key], detached = this.detach(part, { parent: place, container: result, key });
      if (!Object.is(detached, part)) result[key] = detached;
    }
    return result;
  }

  /** @param {object} object @param {Place} place */
  #copy(object, place) {
    if (Object.isFrozen(object)) this.frozenPath ??= pathOf(place);

    const last = lastContent.get(object), original = originalOf(object);
    if (last && !isShallowEqual(last, original)) {
      this.#warn("shared", `${pathOf(place)} was assigned an object that outlives its function and has changed since its last use, ` +
        "so it may carry another room's data; assign copy(value) instead");
    }
    lastContent.set(object, shallowCopy(original));
    return shallowCopy(this.#source.contentOf(object));
  }

  /** @param {Place} first @param {Place} second */
  #warnOfAlias(first, second) {
    this.#warn("alias", `${pathOf(first)} and ${pathOf(second)} are the same object, but become two when the function ends; ` +
      "store an ID to refer to it, or use copy(value) if you want two");
  }
}

/** @param {Place} place @returns {string} */
const pathOf = (place) => place ? pathOf(place.parent) + step(indexOrKey(place.container, place.key)) : "state";
