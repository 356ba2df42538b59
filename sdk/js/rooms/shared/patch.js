// Computes and applies the patches between two views. Patches of the state would reveal what a user's view hides.

import { isRecord, thaw } from "./json.js";

/** @typedef {(string | number)[]} Path */
/**
 * A patch deletes a property, sets a value, or replaces a range of an array.
 * @typedef {[path: Path] | [path: Path, value: unknown] | [path: Path, start: number, count: number, items: unknown[]]} Patch
 */
/** @typedef {[start: number, count: number, items: unknown[]]} Splice */

/** Each splice, and each search that finds none, costs a pass over the list. These limits keep a comparison linear. */
const MAX_SPLICES = 64, MAX_MISSES = 4;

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

/**
 * Returns the patches that turn one value into another. Parts that both share cost nothing.
 * @template [Substitute=never]
 * @param {unknown} before @param {unknown} after @param {Path} [path] begins each patch's path
 * @param {(before: unknown, after: unknown, path: Path) => Substitute | undefined} [intercept] may return a substitute for the patches of a nested object or array
 * @returns {(Patch | Substitute)[]}
 */
export function diff(before, after, path = [], intercept) {
  /** @type {(Patch | Substitute)[]} */
  const patches = [];
  diffValues(before, after, path, { patches, intercept });
  return patches;
}

/** @typedef {{ patches: unknown[], intercept?: (before: unknown, after: unknown, path: Path) => unknown }} Output */

/** @param {unknown} a @param {unknown} b @param {Path} path @param {Output} output */
function diffNested(a, b, path, output) {
  const substitute = typeof b === "object" && output.intercept?.(a, b, path);
  if (substitute) output.patches.push(substitute);
  else diffValues(a, b, path, output);
}

/** @param {unknown} a @param {unknown} b @param {Path} path @param {Output} output */
function diffValues(a, b, path, output) {
  if (a === b) return;
  if (Array.isArray(a) && Array.isArray(b)) diffArrays(thaw(a), thaw(b), path, output);
  else if (isRecord(a) && isRecord(b)) diffRecords(a, b, path, output);
  else output.patches.push(b === undefined ? [path] : [path, b]);
}

/** @param {Record<string, unknown>} a @param {Record<string, unknown>} b @param {Path} path @param {Output} output */
function diffRecords(a, b, path, output) {
  for (const key of Object.keys(a)) {
    if (a[key] !== undefined && !Object.hasOwn(b, key)) output.patches.push([[...path, key]]);
  }
  for (const key of Object.keys(b)) {
    const old = own(a, key);
    if (old !== b[key]) diffNested(old, b[key], [...path, key], output);
  }
}

/** @param {unknown[]} whole @param {unknown[]} b @param {Path} path @param {Output} output */
function diffArrays(whole, b, path, output) {
  const a = realign(whole, b, path, output);

  // Skip the equal items at the end if the lengths differ. Compare the earlier items in pairs, and add or remove the rest with one splice.
  let paired = Math.min(a.length, b.length);
  const growth = b.length - a.length;
  while (growth && paired && isEqual(a[paired - 1 + Math.max(-growth, 0)], b[paired - 1 + Math.max(growth, 0)])) paired--;
  for (let i = 0; i < paired; i++) {
    if (a[i] !== b[i]) diffNested(a[i], b[i], [...path, i], output);
  }
  if (growth) output.patches.push([path, paired, Math.max(-growth, 0), b.slice(paired, paired + Math.max(growth, 0))]);
}

/**
 * Adds the splices that line up two lists again after items were removed, inserted or moved, and returns `a` with them applied. Comparing
 * the lists in pairs would patch every later item.
 * @param {unknown[]} a @param {unknown[]} b @param {Path} path @param {Output} output
 */
function realign(a, b, path, output) {
  for (let at = 0, splices = 0, misses = 0; at < a.length && at < b.length && splices < MAX_SPLICES && misses < MAX_MISSES; at++) {
    if (a[at] === b[at]) continue;
    const shift = findShift(a, b, at) ?? (splices || misses ? undefined : findDropped(a, b));
    if (shift) {
      output.patches.push([path, ...shift]);
      a = apply(a, [[[], ...shift]]);
      splices++;
    } else {
      misses++;
    }
  }
  return a;
}

/** Returns the splice that realigns two lists at a difference. @param {unknown[]} a @param {unknown[]} b @param {number} at @returns {Splice | undefined} */
function findShift(a, b, at) {
  const removed = distance(b, a, at), inserted = distance(a, b, at);
  if (inserted < removed) return [at, 0, b.slice(at, at + inserted)];
  return removed < Infinity ? [at, removed, []] : undefined;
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
 * Returns the splice that removes the entries that the old list `a` has lost at its front, as a chat does, if `b` begins with the rest.
 * @param {unknown[]} a @param {unknown[]} b @returns {Splice | undefined}
 */
function findDropped(a, b) {
  const start = a.indexOf(b[0]);
  return start > 0 && a.every((item, i) => i < start || item === b[i - start]) ? [0, start, []] : undefined;
}

/**
 * Returns a copy with patches applied. It shares all unchanged parts, so that React can skip them, and copies each changed one only once.
 * @param {unknown} root @param {Patch[]} patches @returns {any}
 */
export function apply(root, patches) {
  const copies = new Set();
  for (const [path, first, count, items] of /** @type {any[]} */ (patches)) {
    /** @param {any} value @param {number} depth how much of the path leads to `value` @returns {unknown} */
    const patch = (value, depth) => {
      if (depth === path.length) return items ? value.slice(0, first).concat(items, value.slice(first + count)) : first;
      if (!copies.has(value)) copies.add(value = Array.isArray(value) ? [...value] : { ...value });
      const key = path[depth];
      value[key] = patch(value[key], depth + 1);
      if (value[key] === undefined) delete value[key];
      return value;
    };
    root = patch(root, 0);
  }
  return root;
}
