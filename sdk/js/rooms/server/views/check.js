// Checks views, and finds their parts that can never change. Only those are safe to share between users, because a view function may refill
// any other object for its next user.

import { MAX_DEPTH, checkJSON, isPrimitive, isRecord, thaw } from "../../shared/json.js";

/** A part with fewer values costs less to process again than to remember. */
const MIN_SIZE = 16;
/** This many characters of a string count as one value. */
const VALUE_LENGTH = 64;
/** The results of `measure` that are not sizes. Each absorbs any size that is added to it. */
const MUTABLE = Infinity, INVALID = NaN;
/** How often a search for a moved item may fail in one list. It keeps the check linear. */
const MAX_MISSES = 8;

/** @type {WeakSet<object>} */
const shareable = new WeakSet();

/** Reports whether `checkView` has found a value to be large, deeply frozen and valid JSON. @param {any} value */
export const isShareable = (value) => shareable.has(value);

/**
 * Like `checkJSON`, but also skips the shareable parts of any earlier view, and records new ones.
 * @param {unknown} view @param {unknown} before the user's previous view
 */
export function checkView(view, before) {
  const isValid = view === undefined || view === before || !Number.isNaN(measure(view, before, 0));
  return isValid ? view : checkJSON(view, "view", before); // it names the invalid part
}

/**
 * Returns roughly how many values an immutable value has, or else MUTABLE or INVALID.
 * @param {any} value @param {any} old the value at the same place in the user's previous view @param {number} depth @returns {number}
 */
function measure(value, old, depth) {
  if (typeof value === "string") return 1 + value.length / VALUE_LENGTH;
  if (isPrimitive(value)) return 1;
  const isArray = Array.isArray(value);
  if (depth > MAX_DEPTH || !isArray && !isRecord(value)) return INVALID;

  const isFrozen = Object.isFrozen(value);
  if (isFrozen && shareable.has(value)) return MIN_SIZE;
  const ownSize = !isFrozen || isComputed(value) ? MUTABLE : shareable.has(old) ? MIN_SIZE : 1; // skipped parts are not measured, so assume that it is still large
  const size = isArray ? addItems(ownSize, thaw(value), old, depth + 1) : addFields(ownSize, value, old, depth + 1);
  if (size >= MIN_SIZE && size !== MUTABLE) shareable.add(value);
  return size;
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

// A part that `old` also has is valid, so the next two functions visit it only to learn whether it is immutable.

/** @param {number} size @param {unknown[]} items @param {any} old @param {number} depth */
function addItems(size, items, old, depth) {
  const oldItems = Array.isArray(old) ? thaw(old) : [], isOldShareable = shareable.has(old);
  let offset = 0, searchFrom = 0, misses = 0;
  for (let i = 0; i < items.length && !Number.isNaN(size); i++) {
    const item = items[i];
    if (item !== oldItems[i + offset] && isOldShareable && typeof item === "object" && misses < MAX_MISSES) {
      const found = oldItems.indexOf(item, searchFrom); // `shift` and `filter` move the items that they keep
      if (found < 0) misses++;
      else offset = found - i;
    }

    const oldItem = oldItems[i + offset], isKnown = item === oldItem && item !== undefined && (isOldShareable || size === MUTABLE);
    if (isKnown) searchFrom = i + offset;
    size += isKnown ? 1 : measure(item, oldItem, depth);
  }
  return size;
}

/** @param {number} size @param {Record<string, unknown>} record @param {any} old @param {number} depth */
function addFields(size, record, old, depth) {
  const isOldShareable = size !== MUTABLE && shareable.has(old);
  for (const key of Object.keys(record)) {
    if (key === "__proto__") return INVALID;
    const part = record[key], oldPart = old?.[key];
    if (part === undefined) continue;
    const isKnown = part === oldPart && typeof part === "object" && (isOldShareable || size === MUTABLE);
    size += isKnown ? 1 : measure(part, oldPart, depth);
    if (Number.isNaN(size)) return INVALID;
  }
  return size;
}
