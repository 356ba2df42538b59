// Checks views, and finds their parts that can never change. Only those are safe to share between users or to keep as a delta's base,
// because a view function may refill any other object for its next user.

import { MAX_DEPTH, checkJSON, isPrimitive, isRecord, thaw } from "../../shared/json.js";
import { isSealed } from "../state/twins.js";

/** A part with fewer values costs less to check again than to remember. */
const MIN_SIZE = 16;
/** This many characters of a string count as one value. */
const VALUE_LENGTH = 64;
/** The results of a walk that are not sizes. Each absorbs any size that is added to it. */
const MUTABLE = Infinity, INVALID = NaN;
/** How often a search for a moved item may fail in one list. It keeps the walk linear. */
const MAX_MISSES = 8;
/** @type {unknown[]} */
const NO_ITEMS = [];

/** Walks views, and remembers their immutable parts so that later walks skip them. It may also copy the other parts. */
class ViewWalk {
  /** The parts that have proved to be deeply frozen JSON. @type {WeakSet<object>} */
  immutable = new WeakSet();
  /** Roughly how many values the current container has so far, or else MUTABLE or INVALID. */
  #size = MUTABLE;
  #copies;
  #minSize;

  /** @param {{ copies: boolean, minSize: number }} options `minSize` is that of the smallest part to remember */
  constructor({ copies, minSize }) {
    this.#copies = copies;
    this.#minSize = minSize;
  }

  /** Returns the view or its copy, or undefined if JSON cannot hold it. @param {unknown} view @param {unknown} before */
  run(view, before) {
    this.#size = MUTABLE;
    const result = this.#visit(view, before, 0);
    return Number.isNaN(this.#size) ? undefined : result;
  }

  /** @param {any} value @param {any} old the value at the same place in the user's previous view @param {number} depth @returns {unknown} */
  #visit(value, old, depth) {
    if (typeof value === "object" && value !== null) return this.#visitObject(value, old, depth);
    if (!isPrimitive(value)) this.#size = INVALID;
    else if (this.#size < MUTABLE) this.#size += typeof value === "string" ? 1 + value.length / VALUE_LENGTH : 1;
    return value;
  }

  /** @param {any} object @param {any} old @param {number} depth */
  #visitObject(object, old, depth) {
    const isKnown = isSealed(object), isFrozen = isKnown || Object.isFrozen(object);
    if (isKnown || isFrozen && this.immutable.has(object)) {
      this.#size += MIN_SIZE;
      return object;
    }
    const isArray = Array.isArray(object);
    if (depth > MAX_DEPTH || !isArray && !isRecord(object)) {
      this.#size = INVALID;
      return object;
    }

    const outerSize = this.#size;
    if (!isFrozen || isComputed(object)) this.#size = MUTABLE;
    else this.#size = this.immutable.has(old) ? MIN_SIZE : 1; // skipped parts are not measured, so assume that it is still large
    const result = isArray ? this.#visitItems(object, old, depth + 1) : this.#visitFields(object, old, depth + 1);
    const size = this.#size;
    this.#size += outerSize;
    if (size === MUTABLE) return result;
    if (size >= this.#minSize) this.immutable.add(object);
    return object;
  }

  // A part that `old` also has is valid, so the next two methods visit it only to learn whether it is immutable.

  /** @param {unknown[]} array @param {any} old @param {number} depth */
  #visitItems(array, old, depth) {
    const copies = this.#copies, isMutable = this.#size === MUTABLE;
    if (copies && isMutable && hasSameItems(array, old)) return old; // the delta then skips it too
    const items = copies ? [...array] : thaw(array), isOldImmutable = this.immutable.has(old);
    let oldItems = Array.isArray(old) ? old : NO_ITEMS;
    if (!copies) oldItems = thaw(oldItems);

    let offset = 0, searchFrom = 0, misses = 0;
    for (let i = 0; i < items.length; i++) {
      const item = items[i];
      if (isMutable && (typeof item === "object" && item ? isSealed(item) : isPrimitive(item))) continue; // it needs no copy and no size
      if (isOldImmutable && item !== oldItems[i + offset] && typeof item === "object" && misses < MAX_MISSES) {
        const found = oldItems.indexOf(item, searchFrom); // `shift` and `filter` move the items that they keep
        if (found < 0) misses++;
        else offset = found - i;
      }

      const oldItem = oldItems[i + offset], isKept = item === oldItem && item !== undefined;
      if (isKept && (isOldImmutable || this.#size === MUTABLE)) {
        searchFrom = i + offset;
        if (isOldImmutable) this.#size++;
        continue;
      }
      const result = this.#visit(item, oldItem, depth);
      if (Number.isNaN(this.#size)) break;
      if (copies) items[i] = result;
    }
    return copies ? items : array;
  }

  /** @param {any} record @param {any} old @param {number} depth */
  #visitFields(record, old, depth) {
    /** @type {Record<string, unknown> | undefined} */
    const copy = this.#copies ? {} : undefined;
    const isOldImmutable = this.#size !== MUTABLE && this.immutable.has(old);
    for (const key of Object.keys(record)) {
      if (key === "__proto__") this.#size = INVALID;
      if (Number.isNaN(this.#size)) break;
      let part = record[key];
      if (part === undefined) {
        if (copy) this.#size = MUTABLE; // a delta cannot hold the field, so only the copy will do
        continue;
      }

      const oldPart = typeof part === "object" ? old?.[key] : undefined;
      if (part === oldPart && (isOldImmutable || this.#size === MUTABLE)) this.#size++;
      else part = this.#visit(part, oldPart, depth);
      if (copy) copy[key] = part;
    }
    return copy ?? record;
  }
}

/** @param {unknown[]} array @param {unknown} old */
function hasSameItems(array, old) {
  if (!Array.isArray(old) || old.length !== array.length) return false;
  for (let i = 0; i < array.length; i++) if (array[i] !== old[i]) return false;
  return true;
}

/** Much faster than `Object.getOwnPropertyDescriptor`. @type {(this: object, key: string | number) => unknown} */
const lookupGetter = Reflect.get(Object.prototype, "__lookupGetter__");

/** Reports whether a container has a getter or `toJSON`, whose results can change although it is frozen. @param {any} container */
function isComputed(container) {
  if (typeof container.toJSON === "function") return true;
  if (!Array.isArray(container)) return Object.keys(container).some((key) => lookupGetter.call(container, key));
  for (let i = container.length; i--;) if (lookupGetter.call(container, i)) return true;
  return false;
}

const checking = new ViewWalk({ copies: false, minSize: MIN_SIZE });
const capturing = new ViewWalk({ copies: true, minSize: 1 }); // even a small part costs more to copy than to remember

/** Reports whether `checkView` has found a value to be large, deeply frozen and valid JSON. @param {any} value */
export const isShareable = (value) => checking.immutable.has(value);

/**
 * Like `checkJSON`, but also skips the shareable parts of any earlier view, and records new ones.
 * @param {unknown} view @param {unknown} before the user's previous view
 */
export function checkView(view, before) {
  const isValid = view === undefined || view === before || checking.run(view, before) !== undefined;
  return isValid ? view : checkJSON(view, "view", before); // it names the invalid part
}

/**
 * Returns a view that can never change, for a real-time room's deltas. It copies all but the deeply frozen parts, drops undefined
 * properties, and throws if JSON cannot hold the view.
 * @param {unknown} view @param {unknown} before the user's previous result
 */
export function captureView(view, before) {
  if (view === undefined) return view;
  const captured = capturing.run(view, before);
  if (captured !== undefined) return captured;
  checkJSON(view, "view"); // it names the invalid part
  throw new TypeError("the view has a value that JSON cannot hold");
}
