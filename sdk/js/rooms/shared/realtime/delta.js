// Binary deltas between two JSON values, without a schema. Both sides have the old value, so a key travels as its position, and a number as a
// difference. docs/reference/protocols.md has the format.

import { MAX_DEPTH, thaw } from "../json.js";
import { malformed } from "./bytes.js";
import { freeze } from "./freeze.js";
/** @import { Reader, Writer } from "./bytes.js" */

/** A delta's first varint. From TYPED on, it holds a number's difference, or a bit mask of a record's changed fields. */
const SAME = 0, JSON_TEXT = 1, DOUBLE = 2, SCRIPT = 3, TYPED = 4;
/** The low two bits of a script's steps. The other bits count old items. Skipping none ends the script. */
const SKIP = 0, KEEP = 1, PATCH = 2, INSERT = 3;
const MAX_MASKED_FIELDS = 27;
/** Below it, scaling a rounded number gives the same integer again. */
const MAX_SCALED = 2 ** 48;
/** How far a search for a list's moved item goes, and how often it may fail. Both keep the encoder linear. */
const LOOKAHEAD = 64, MAX_MISSES = 8;

/** @param {unknown} value @returns {value is Record<string, any>} */
const isObject = (value) => typeof value === "object" && value !== null;
/** @param {unknown} value @returns {value is Record<string, any>} */
const isFields = (value) => isObject(value) && !Array.isArray(value);
/** @param {unknown} item */
const idOf = (item) => isObject(item) ? item.id : undefined;
/** @param {unknown} a @param {unknown} b */
const isSameItem = (a, b) => a === b || idOf(a) !== undefined && idOf(a) === idOf(b);

/** The encoder takes values without undefined properties. The decoder's values are rounded, share their unchanged parts, and have frozen new parts. */
export class DeltaCodec {
  #scales;

  /** @param {Record<string, number>} [decimals] by field name. A list passes its field's setting on to its numbers */
  constructor(decimals = {}) {
    this.#scales = new Map(Object.entries(decimals).map(([field, count]) => [field, 10 ** count]));
  }

  /** Returns a value as the decoder would have it. @param {any} value @param {number} [scale] @returns {unknown} */
  round(value, scale) {
    if (typeof value === "number") return scale && Math.abs(Math.round(value * scale)) < MAX_SCALED ? Math.round(value * scale) / scale + 0 : value;
    if (!isObject(value) || !this.#scales.size) return value;
    if (Array.isArray(value)) return value.map((item) => this.round(item, scale));
    return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, this.round(part, this.#scales.get(key))]));
  }

  /** @param {Writer} writer @param {unknown} before @param {unknown} after */
  encode(writer, before, after) {
    if (!this.#write(writer, before, after, undefined)) writer.uint(SAME);
  }

  /** Returns the new value, or throws for a malformed delta. It never changes `before`. @param {Reader} reader @param {unknown} before */
  decode(reader, before) {
    return this.#read(reader, before, undefined, 0);
  }

  /** Writes nothing and returns false if the decoder's value stays the same. @param {Writer} writer @param {any} before @param {any} after @param {number | undefined} scale @returns {boolean} */
  #write(writer, before, after, scale) {
    if (before === after) return false;
    if (typeof after === "number") return this.#writeNumber(writer, before, after, scale);
    if (!isObject(before) || !isObject(after) || Array.isArray(before) !== Array.isArray(after)) {
      writer.uint(JSON_TEXT);
      writer.json(this.round(after, scale));
      return true;
    }

    const start = writer.length, isChanged = Array.isArray(after) ? this.#writeList(writer, before, after, scale) : this.#writeRecord(writer, before, after);
    if (!isChanged) writer.length = start;
    return isChanged;
  }

  /** @param {Writer} writer @param {unknown} before @param {number} after @param {number | undefined} scale */
  #writeNumber(writer, before, after, scale) {
    if (typeof before === "number" && (scale || Number.isInteger(before) && Number.isInteger(after))) {
      const from = Math.round(before * (scale ?? 1)), to = Math.round(after * (scale ?? 1));
      if (Math.abs(from) < MAX_SCALED && Math.abs(to) < MAX_SCALED) {
        if (to !== from) writer.uint(TYPED + (to > from ? 2 * (to - from) - 2 : 2 * (from - to) - 1));
        return to !== from;
      }
    }
    writer.uint(DOUBLE);
    writer.double(Number(this.round(after, scale)) + 0);
    return true;
  }

  /** @param {Writer} writer @param {Record<string, unknown>} before @param {Record<string, unknown>} after */
  #writeRecord(writer, before, after) {
    const oldKeys = Object.keys(before), keys = Object.keys(after);
    if (keys.length > MAX_MASKED_FIELDS || keys.length !== oldKeys.length || !keys.every((key, i) => key === oldKeys[i])) {
      /** @param {number} i @param {number} from */
      const find = (i, from) => oldKeys[from] === keys[i] ? from : Object.hasOwn(before, keys[i]) ? oldKeys.indexOf(keys[i], from) : -1;
      // `Object.values` would sort the keys of a large record again.
      return this.#writeScript(writer, oldKeys.map((key) => before[key]), keys.map((key) => after[key]), find, keys, undefined);
    }

    const start = writer.length, size = Math.ceil((keys.length + 1) / 7);
    let mask = 0;
    writer.skip(size);
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i], old = before[key], part = after[key];
      if (old !== part && this.#write(writer, old, part, this.#scales.get(key))) mask |= 1 << i;
    }
    writer.fill(start, size, TYPED + mask);
    return mask > 0;
  }

  /** @param {Writer} writer @param {any} before @param {unknown[]} after @param {number | undefined} scale */
  #writeList(writer, before, after, scale) {
    const olds = thaw(before), items = thaw(after);
    let misses = 0;

    /** Items match by identity or `id`, and otherwise by position. @param {number} i @param {number} from */
    function find(i, from) {
      const item = items[i], old = olds[from];
      if (from === olds.length) return -1;
      if (!isObject(item) || isSameItem(old, item)) return from;
      if (item.id === undefined && items[i + 1] === olds[from + 1]) return from;
      for (let ahead = 1; ahead <= LOOKAHEAD && misses < MAX_MISSES; ahead++) {
        if (isSameItem(olds[from + ahead], item)) return from + ahead;
        if (isObject(old) && isSameItem(old, items[i + ahead])) return -1;
      }
      misses++;
      return from;
    }
    return this.#writeScript(writer, olds, items, find, undefined, scale);
  }

  /**
   * @param {Writer} writer @param {unknown[]} olds @param {unknown[]} items
   * @param {(i: number, from: number) => number} find returns the index of an item's old version, from `from` on, or -1
   * @param {string[] | undefined} keys those of a record's items @param {number | undefined} listScale
   */
  #writeScript(writer, olds, items, find, keys, listScale) {
    let cursor = 0, kept = 0, isChanged = false;
    writer.uint(SCRIPT);
    for (let i = 0; i < items.length; i++) {
      const item = items[i], found = !keys && item === olds[cursor] ? cursor : find(i, cursor);
      if (found !== cursor) {
        if (kept) writer.uint(4 * kept + KEEP);
        writer.uint(found < 0 ? INSERT : 4 * (found - cursor) + SKIP);
        kept = 0;
        isChanged = true;
      }
      if (found >= 0) cursor = found + 1;
      if (found >= 0 && item === olds[found]) {
        kept++;
        continue;
      }

      const scale = keys ? this.#scales.get(keys[i]) : listScale, start = writer.length;
      if (found < 0) {
        if (keys) writer.json(keys[i]);
        if (!this.#write(writer, templateOf(items[i - 1]), item, scale)) writer.uint(SAME);
        continue;
      }
      writer.uint(4 * kept + PATCH);
      const isPatched = this.#write(writer, olds[found], item, scale);
      if (!isPatched) writer.length = start;
      kept = isPatched ? 0 : kept + 1;
      isChanged ||= isPatched;
    }
    if (kept) writer.uint(4 * kept + KEEP);
    writer.uint(SKIP);
    return isChanged || cursor < olds.length;
  }

  /** @param {Reader} reader @param {any} before @param {number | undefined} scale @param {number} depth @returns {unknown} */
  #read(reader, before, scale, depth) {
    const code = reader.uint();
    if (code === JSON_TEXT) return freeze(reader.json());
    if (code === DOUBLE) return reader.double();
    if (before === undefined || depth > MAX_DEPTH) throw malformed();
    if (code === SAME) return before;
    if (code === SCRIPT && isObject(before)) return this.#readScript(reader, before, scale, depth + 1);
    if (code === SCRIPT) throw malformed();

    const typed = code - TYPED;
    if (typeof before === "number") return (Math.round(before * (scale ?? 1)) + (typed % 2 ? -(typed + 1) / 2 : typed / 2 + 1)) / (scale ?? 1);
    const keys = isFields(before) ? Object.keys(before) : undefined;
    if (!keys || keys.length > MAX_MASKED_FIELDS || typed >= 2 ** keys.length) throw malformed();
    const after = { ...before };
    for (let i = 0; i < keys.length; i++) if (typed & 1 << i) after[keys[i]] = this.#read(reader, before[keys[i]], this.#scales.get(keys[i]), depth + 1);
    return Object.freeze(after);
  }

  /** @param {Reader} reader @param {object} before @param {number | undefined} listScale @param {number} depth */
  #readScript(reader, before, listScale, depth) {
    const oldKeys = Array.isArray(before) ? undefined : Object.keys(before), olds = Array.isArray(before) ? thaw(before) : Object.values(before);
    /** @type {unknown[]} */
    const items = [];
    /** @type {string[]} */
    const keys = [];
    for (let cursor = 0, step = reader.uint(); step !== SKIP; step = reader.uint()) {
      const kind = step % 4, end = cursor + Math.floor(step / 4);
      if (end + (kind === PATCH ? 1 : 0) > olds.length) throw malformed();
      if (kind === SKIP) cursor = end;
      for (; cursor < end; cursor++) {
        if (oldKeys) keys.push(oldKeys[cursor]);
        items.push(olds[cursor]);
      }
      if (kind !== PATCH && kind !== INSERT) continue;

      const key = oldKeys && (kind === PATCH ? oldKeys[cursor] : String(reader.json()));
      const old = kind === PATCH ? olds[cursor++] : templateOf(items.at(-1));
      if (key !== undefined) keys.push(key);
      items.push(this.#read(reader, old, key === undefined ? listScale : this.#scales.get(key), depth));
    }
    return Object.freeze(oldKeys ? Object.fromEntries(keys.map((key, i) => [key, items[i]])) : items);
  }
}

/** A new item is a delta from the record before it, which usually has the same keys. @param {unknown} previous */
const templateOf = (previous) => isFields(previous) ? previous : undefined;
