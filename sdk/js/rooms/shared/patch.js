// Computes and applies the patches between two views. Immer's own patches describe the state, and would reveal what a user's view hides.

import { isRecord, thaw } from "./json.js";

/** @typedef {(string | number)[]} Path */
/**
 * A patch deletes a property, sets a value, or replaces a range of an array.
 * @typedef {[path: Path] | [path: Path, value: unknown] | [path: Path, start: number, count: number, items: unknown[]]} Patch
 */

/** @param {Record<string, unknown>} record @param {string} key */
const own = (record, key) => Object.hasOwn(record, key) ? record[key] : undefined;

/** @param {any} a @param {any} b @returns {boolean} */
function isEqual(a, b) {
  if (a === b) return true;
  if (Array.isArray(a)) return Array.isArray(b) && a.length === b.length && a.every((item, i) => isEqual(item, b[i]));
  if (!isRecord(a) || !isRecord(b)) return false;
  const keys = Object.keys(a);
  return keys.length === Object.keys(b).length && keys.every((key) => Object.hasOwn(b, key) && isEqual(a[key], b[key]));
}

/** Returns the patches that turn one value into another. Parts that both share cost nothing. @param {unknown} before @param {unknown} after */
export function diff(before, after) {
  /** @type {Patch[]} */
  const patches = [];
  diffValues(before, after, [], patches);
  return patches;
}

/** @param {unknown} a @param {unknown} b @param {Path} path @param {Patch[]} patches */
function diffValues(a, b, path, patches) {
  if (a === b) return;
  if (Array.isArray(a) && Array.isArray(b)) diffArrays(thaw(a), thaw(b), path, patches);
  else if (isRecord(a) && isRecord(b)) diffRecords(a, b, path, patches);
  else patches.push(b === undefined ? [path] : [path, b]);
}

/** @param {Record<string, unknown>} a @param {Record<string, unknown>} b @param {Path} path @param {Patch[]} patches */
function diffRecords(a, b, path, patches) {
  for (const key of Object.keys(a)) {
    if (a[key] !== undefined && !Object.hasOwn(b, key)) patches.push([[...path, key]]);
  }
  for (const key of Object.keys(b)) {
    const old = own(a, key);
    if (old !== b[key]) diffValues(old, b[key], [...path, key], patches);
  }
}

/** @param {unknown[]} whole @param {unknown[]} b @param {Path} path @param {Patch[]} patches */
function diffArrays(whole, b, path, patches) {
  const shift = findShift(whole, b), a = shift ? apply(whole, [[], ...shift]) : whole;
  if (shift) patches.push([path, ...shift]);

  // Skip the equal items at the end if the lengths differ. Compare the earlier items in pairs, and add or remove the rest with one splice.
  let paired = Math.min(a.length, b.length);
  const growth = b.length - a.length;
  while (growth && paired && isEqual(a[paired - 1 + Math.max(-growth, 0)], b[paired - 1 + Math.max(growth, 0)])) paired--;
  for (let i = 0; i < paired; i++) {
    if (a[i] !== b[i]) diffValues(a[i], b[i], [...path, i], patches);
  }
  if (growth) patches.push([path, paired, Math.max(-growth, 0), b.slice(paired, paired + Math.max(growth, 0))]);
}

/**
 * Returns the splice that realigns two lists at their first difference, as after an item has moved. Comparing them in pairs would patch
 * every later item.
 * @param {unknown[]} a @param {unknown[]} b @returns {[start: number, count: number, items: unknown[]] | undefined}
 */
function findShift(a, b) {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  const removed = distance(b, a, at), inserted = distance(a, b, at);
  if (inserted < removed) return [at, 0, b.slice(at, at + inserted)];
  if (removed < Infinity) return [at, removed, []];
  const dropped = countDropped(a, b);
  return dropped ? [0, dropped, []] : undefined;
}

/**
 * Returns how much later `other` has the two items that `list` has from `at` on, or Infinity. Only an object's identity counts as evidence.
 * @param {unknown[]} list @param {unknown[]} other @param {number} at
 */
function distance(list, other, at) {
  const found = typeof list[at] === "object" && list[at] ? other.indexOf(list[at], at) : -1;
  const middle = (at + found) >> 1; // if the lists still line up there, the item was swapped, as on a board
  return found > at && other[found + 1] === list[at + 1] && other[middle] !== list[middle] ? found - at : Infinity;
}

/**
 * Returns how many entries the old list `a` has lost at its front, as a chat does, if `b` begins with the rest. Otherwise it returns 0.
 * @param {unknown[]} a @param {unknown[]} b
 */
function countDropped(a, b) {
  const start = a.indexOf(b[0]);
  return start > 0 && a.every((item, i) => i < start || item === b[i - start]) ? start : 0;
}

/**
 * Returns a copy with a patch applied. It shares all unchanged parts, so that React can skip them.
 * @param {any} value @param {Patch} patch @param {number} [depth] how much of the path leads to `value`
 * @returns {any}
 */
export function apply(value, patch, depth = 0) {
  const [path] = patch;
  if (depth === path.length) return patch.length === 4 ? value.slice(0, patch[1]).concat(patch[3], value.slice(patch[1] + patch[2])) : patch[1];

  const key = path[depth], part = apply(value[key], patch, depth + 1);
  const copy = Array.isArray(value) ? [...value] : { ...value };
  if (part === undefined) delete copy[key];
  else copy[key] = part;
  return copy;
}
