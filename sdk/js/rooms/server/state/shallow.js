// Copies, compares and restores one level of an object or array.

import { thaw } from "../../shared/json.js";

/** @param {any} object @returns {any} */
export function shallowCopy(object) {
  if (Array.isArray(object)) return [...object]; // `slice` is slow on a frozen array
  return Object.getPrototypeOf(object) ? { ...object } : Object.assign(Object.create(null), object);
}

/** @param {any} a @param {any} b */
export function isShallowEqual(a, b) {
  if (Array.isArray(a)) {
    if (a.length !== b.length) return false;
    const others = thaw(b);
    for (let i = 0; i < a.length; i++) if (a[i] !== others[i] && !Object.is(a[i], others[i])) return false;
    return true;
  }
  const keys = Object.keys(a);
  for (const key of keys) if (!Object.is(a[key], b[key])) return false;
  const others = Object.keys(b);
  return keys.length === others.length && keys.every((key, i) => key === others[i]);
}

/** Gives an object its original content, including the order of its keys. @param {any} object @param {any} original */
export function reset(object, original) {
  if (Object.isFrozen(object) || isShallowEqual(object, original)) return;
  if (Array.isArray(object)) {
    if (Object.isExtensible(object)) object.length = 0;
    original.forEach((/** @type {unknown} */ item, /** @type {number} */ i) => Reflect.set(object, i, item));
    Reflect.set(object, "length", original.length);
    return;
  }

  const keys = Object.keys(original), present = Object.keys(object), firstChange = present.findIndex((key, i) => key !== keys[i]);
  if (firstChange >= 0) for (const key of present.slice(firstChange)) Reflect.deleteProperty(object, key);
  for (const key of keys) Reflect.set(object, key, original[key]);
}

/**
 * Calls `visit` for each object that is directly in a container, and returns the number of its values.
 * @param {any} container @param {(part: any, key: any) => void} visit @returns {number}
 */
export function forEachObject(container, visit) {
  const keys = Array.isArray(container) ? undefined : Object.keys(container), { length } = keys ?? container;
  for (let i = 0; i < length; i++) {
    const key = keys ? keys[i] : i, part = container[key];
    if (typeof part === "object" && part) visit(part, key);
  }
  return length;
}
