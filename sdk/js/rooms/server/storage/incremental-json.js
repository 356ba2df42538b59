// Serializes successive versions of an immutable value in time that depends on what has changed.

import { Rope } from "@trunkline/backend";
import { thaw } from "../../shared/json.js";

/** @typedef {(string | [start: number, end: number])[]} Parts */
/**
 * The items of an array, or the defined properties of an object. Each member's text includes its key, and the bracket or comma before it.
 * @typedef {object} Members
 * @property {string[]} [keys] of an object
 * @property {unknown[]} values
 * @property {number[]} [ends] the byte offset after each member, within the container's text. It is computed on first use
 * @property {Map<unknown, number>} [indexes] by key, or by item. It is built on first use
 */
/** `count` unchanged members from the old index `from` on. Without a count, one member that replaces `from`, or is new if that is -1. @typedef {{ from: number, count: number }} Span */

/** A smaller value is serialized whole, because a delta would save nothing. */
const MIN_ROPE = 8 << 10;
/** Handling one span takes about as long as serializing this many bytes. */
const SPAN_COST = 200;

/** The members of the large containers that a change has passed through. @type {WeakMap<object, Members>} */
const known = new WeakMap();

/** Encodes each value exactly like JSON.stringify. No part of a value may change after it was encoded. */
export class IncrementalJSON {
  /** @type {{ value: object, rope: Rope } | undefined} */
  #last;

  /** @param {object} value @returns {string | Rope} */
  encode(value) {
    const last = this.#last;
    if (last && last.rope.length >= MIN_ROPE) {
      /** @type {Parts} */
      const parts = [];
      write(parts, value, last.value, 0, last.rope.length);
      this.#last = { value, rope: last.rope.edit(parts) };
      return this.#last.rope;
    }

    const text = JSON.stringify(value);
    this.#last = text.length < MIN_ROPE ? undefined : { value, rope: new Rope(text) };
    return this.#last?.rope ?? text;
  }
}

/** @param {unknown} value */
const stringify = (value) => JSON.stringify(value) ?? "null";
/** @param {unknown} value @returns {value is object} */
const isObject = (value) => typeof value === "object" && value !== null;
/** An array of a subclass may have a text of its own. @param {any} value @returns {value is object} */
const hasMembers = (value) => isObject(value) && typeof (/** @type {any} */ (value).toJSON) !== "function";
/** @param {Members} members @param {number} i */
const keyText = ({ keys }, i) => keys ? `${JSON.stringify(keys[i])}:` : "";

/** Returns the text's size. @param {Parts} parts @param {string} text */
function insert(parts, text) {
  parts.push(text);
  return Buffer.byteLength(text);
}

/** Returns the range's size. @param {Parts} parts @param {number} start @param {number} end */
function copy(parts, start, end) {
  if (start < end) parts.push([start, end]);
  return end - start;
}

/**
 * Appends the parts of a value's text, and returns its size.
 * @param {Parts} parts @param {unknown} value @param {unknown} old what it replaces @param {number} start of the old text @param {number} end
 * @returns {number}
 */
function write(parts, value, old, start, end) {
  if (value === old) return copy(parts, start, end);
  if (end - start > SPAN_COST && hasMembers(value) && hasMembers(old) && Array.isArray(value) === Array.isArray(old)) {
    const before = known.get(old) ?? membersOf(old), after = membersOf(value), spans = align(before, after, (end - start) / SPAN_COST);
    if (spans?.length) {
      const size = writeSpans(parts, spans, before, after, start) + copy(parts, end - 1, end);
      known.delete(old); // a weak entry would keep its large arrays alive through minor garbage collections
      known.set(value, after);
      return size;
    }
  }
  return insert(parts, stringify(value));
}

/** @param {any} container @returns {Members} */
function membersOf(container) {
  if (Array.isArray(container)) return { values: thaw(container) };
  const keys = [], values = [];
  for (const key of Object.keys(container)) {
    const value = container[key];
    if (value === undefined) continue;
    keys.push(key);
    values.push(value);
  }
  return { keys, values };
}

/** @param {Members} members */
function endsOf(members) {
  let end = 0;
  return members.ends ??= members.values.map((value, i) => end += 1 + Buffer.byteLength(keyText(members, i) + stringify(value)));
}

/**
 * Appends a container's text without the closing bracket, records where its members end, and returns its size.
 * @param {Parts} parts @param {Span[]} spans @param {Members} before @param {Members} after @param {number} at where the old text starts
 */
function writeSpans(parts, spans, before, after, at) {
  const oldEnds = endsOf(before), ends = after.ends = new Array(after.values.length);
  let size = 0, i = 0;
  for (const { from, count } of spans) {
    const separator = i ? "," : after.keys ? "{" : "[";
    if (from < 0) {
      ends[i] = size += insert(parts, separator + keyText(after, i) + stringify(after.values[i]));
      i++;
      continue;
    }

    // Copying the separator and the key tells the rope where to look for the old value's bytes.
    const start = oldEnds[from - 1] ?? 0, shift = size - start, keepsSeparator = !i === !from;
    const end = count ? oldEnds[from + count - 1] : start + 1 + Buffer.byteLength(keyText(after, i));
    if (!keepsSeparator) insert(parts, separator);
    copy(parts, at + start + (keepsSeparator ? 0 : 1), at + end);
    size = end + shift;

    for (let n = 0; n < count; n++) ends[i++] = oldEnds[from + n] + shift;
    if (count) continue;
    ends[i] = size += write(parts, after.values[i], before.values[from], at + end, at + oldEnds[from]);
    i++;
  }
  return size;
}

/** Divides the new members into spans, or returns undefined if it takes more than `limit`. @param {Members} before @param {Members} after @param {number} limit */
function align(before, after, limit) {
  const { keys, values } = after, { keys: oldKeys = [], values: oldValues } = before;
  /** @type {Span[]} */
  const spans = [];
  for (let i = 0, next = 0; i < values.length;) {
    if (spans.length >= limit) return undefined;
    const from = keys ? findKey(before, keys[i], next) : findItem(before, values, i, next);
    const most = from < 0 ? 0 : Math.min(values.length - i, oldValues.length - from);
    let count = 0;
    // Unlike ===, Object.is does not load identical objects from memory.
    while (count < most && Object.is(values[i + count], oldValues[from + count]) && (!keys || keys[i + count] === oldKeys[from + count])) count++;

    spans.push({ from, count });
    i += count || 1;
    if (from >= 0) next = from + (count || 1);
  }
  return spans;
}

/** @param {Members} before @param {string} key @param {number} next the expected index */
const findKey = (before, key, next) => before.keys?.[next] === key ? next : indexOf(before, key);

/**
 * Returns the index of the old item that a new one equals or most likely replaces, or -1. A wrong guess costs only bytes.
 * @param {Members} before @param {unknown[]} items @param {number} i @param {number} next the expected index
 */
function findItem(before, items, i, next) {
  const old = before.values, item = items[i], fromEnd = i + old.length - items.length;
  if (next < old.length && old[next] === item) return next;
  if (fromEnd >= 0 && old[fromEnd] === item) return fromEnd;
  if (next >= old.length) return -1;
  const found = old[next + 1] === items[i + 1] || !isDistinctive(item) ? -1 : indexOf(before, item);
  return found < 0 ? next : found;
}

/** Equal numbers and booleans are too common to suggest that an item has moved. @param {unknown} item */
const isDistinctive = (item) => typeof item === "string" || isObject(item);

/** @param {Members} members @param {unknown} wanted a key or an item */
function indexOf(members, wanted) {
  if (!members.indexes) {
    const indexes = members.indexes = new Map();
    (members.keys ?? members.values).forEach((id, i) => isDistinctive(id) && indexes.set(id, i));
  }
  return members.indexes.get(wanted) ?? -1;
}
