import { isContainer, step } from "../../shared/json.js";
import { indexOrKey } from "./guard.js";
import { originalOf } from "./loans.js";
import { forEachObject, isShallowEqual, shallowCopy } from "./shallow.js";

/**
 * @typedef {object} Source
 * @property {boolean} hasAwaited
 * @property {(value: unknown) => any} unwrap
 * @property {(object: object) => object} contentOf
 * @property {(object: object) => Iterable<string> | undefined} touchedKeysOf is undefined for an object that is not an Immer draft
 */
/** A position in the state. The root has none. @typedef {{ parent: Place, container: object, key: string } | undefined} Place */

const MAX_FROZEN_PATHS = 5;
/** The content that each added object had outside the room, the last time that a function added it. @type {WeakMap<object, object>} */
const lastContent = new WeakMap();

/** Replaces the objects that a function added to its draft with copies, and warns about the kinds of sharing that cause bugs. */
export class Detachment {
  /** The paths of the first few frozen objects that were added. @type {string[]} */
  frozenPaths = [];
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
    const replace = (/** @type {unknown} */ part, /** @type {string} */ key) => {
      const detached = this.detach(part, { parent: place, container: result, key });
      if (!Object.is(detached, part)) result[key] = detached;
    };
    if (touched) for (const key of touched) replace(result[key], key);
    else forEachObject(result, replace);
    return result;
  }

  /** @param {object} object @param {Place} place */
  #copy(object, place) {
    if (Object.isFrozen(object) && this.frozenPaths.length < MAX_FROZEN_PATHS) this.frozenPaths.push(pathOf(place));

    const last = lastContent.get(object), original = originalOf(object), content = this.#source.contentOf(object);
    if (last && !isShallowEqual(last, original)) {
      this.#warn("shared", `${pathOf(place)} was assigned a shared object that has changed since its last use, ` +
        "so it may carry another room's data; assign copy(value) instead");
    } else if (last && this.#source.hasAwaited && !isShallowEqual(content, original)) {
      this.#warn("await", `${pathOf(place)} is a shared object that changed during an async function. Other code could see that, ` +
        "and the object is now restored; assign copy(value) instead");
    }
    lastContent.set(object, original === object ? shallowCopy(object) : original);
    return shallowCopy(content);
  }

  /** @param {Place} first @param {Place} second */
  #warnOfAlias(first, second) {
    this.#warn("alias", `${pathOf(first)} and ${pathOf(second)} are the same object, but become two when the function ends; ` +
      "store an ID to refer to it, or use copy(value) if you want two");
  }
}

/** @param {Place} place @returns {string} */
const pathOf = (place) => place ? pathOf(place.parent) + step(indexOrKey(place.container, place.key)) : "state";
