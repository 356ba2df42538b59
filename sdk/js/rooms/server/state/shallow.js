// Copies, compares and restores one level of an object or array.

import { thaw } from "../../shared/json.js";

/** @param {any} object @returns {any} */
export function shallowCopy(object) {
  if (Array.isArray(object)) return [...object]; // `slice` is slow on a frozen array
  return Object.getPrototypeOf(object) ? { ...object } : Object.assign(Object.create(null), object);
}

/** Returns how many items at the start of two arrays are the same. @param {unknown[]} a @param {unknown[]} b */
export function commonPrefix(a, b) {
  const items = thaw(a), others = thaw(b), end = Math.min(a.length, b.length);
  let i = 0;
  while (i < end && (items[i] === others[i] || Object.is(items[i], others[i]))) i++;
  return i;
}

/** @param {any} a @param {any} b */
export function isShallowEqual(a, b) {
  if (Array.isArray(a)) return a.length === b.length && commonPrefix(a, b) === a.length;
  for (const key in a) if (!Object.is(a[key], b[key])) return false;
  const keys = Object.keys(a), others = Object.keys(b);
  return keys.length === others.length && keys.every((key, i) => key === others[i]);
}

/** Gives an object its original content, including the order of its keys, and reports whether that differed. @param {any} object @param {any} original */
export function reset(object, original) {
  Reflect.setPrototypeOf(object, Object.getPrototypeOf(original));
  if (isShallowEqual(object, original)) return false;
  if (Array.isArray(object)) Reflect.set(object, "length", original.length);
  else for (const key of Object.keys(object)) Reflect.deleteProperty(object, key);
  for (const key of Object.keys(original)) Reflect.set(object, key, original[key]);
  return true;
}

/**
 * Calls `visit` for each object that is directly in a container, and returns the number of its values.
 * @param {any} container @param {(part: any, key: any) => void} visit @param {number} [start] an array's first index @returns {number}
 */
export function forEachObject(container, visit, start = 0) {
  let size = start;
  if (Array.isArray(container)) {
    for (; size < container.length; size++) {
      const part = container[size];
      if (typeof part === "object" && part) visit(part, size);
    }
    return size;
  }
  for (const key in container) { // unlike Object.keys, it allocates nothing
    const part = container[key];
    if (typeof part === "object" && part && Object.hasOwn(container, key)) visit(part, key);
    size++;
  }
  return size;
}
