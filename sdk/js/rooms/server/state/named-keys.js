// JavaScript lets a list have keys such as `scores.ann`, but JSON drops them.

import { step } from "../../shared/json.js";

/** A write beyond a grid's edge, such as `row[-1] = 0`, is no name. @param {string | symbol} key @returns {key is string} */
export function isName(key) {
  if (typeof key !== "string" || key === "length") return false;
  const number = Number(key);
  return !(number < 0) && String(number >>> 0) !== key; // a long numeric ID is no index
}

/**
 * Returns a name in a list that is used as a map. Listing the keys of every list would be too slow, so it skips those that have items.
 * @param {unknown} container
 */
export function findName(container) {
  if (!Array.isArray(container) || container.length) return undefined;
  for (const key in container) { // unlike Object.keys, it allocates nothing
    if (isName(key) && Object.hasOwn(container, key)) return key;
  }
  return undefined;
}

/** @param {string} path the list's @param {string} key */
export function namedKeyError(path, key) {
  return new TypeError(`${path}${step(key)} cannot be saved, because ${path} is a list; use {} for values with names, or push an item`);
}
