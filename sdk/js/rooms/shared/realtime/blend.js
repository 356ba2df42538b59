// Interpolates between two views, without knowing which of their parts are entities.

import { thaw } from "../json.js";

/** A view, and the room's tick at which it was current. @typedef {{ view: unknown, tick: number }} TimedView */

/** A step counts as a teleport if it is this many times as long as the steps before and after it. */
export const TELEPORT_FACTOR = 4;

/** @param {unknown} value @returns {value is Record<string, any>} */
export const isObject = (value) => typeof value === "object" && value !== null;

/** @type {WeakMap<unknown[], Map<unknown, unknown>>} */
const indexes = new WeakMap();

/**
 * Returns the part of `other` that is the same entity as `container[key]`. A list's items match by `id`, or else by position while the
 * length stays the same.
 * @param {any} container @param {string | number} key @param {any} other
 */
export function counterpart(container, key, other) {
  if (!isObject(other)) return undefined;
  if (!Array.isArray(container)) return Object.hasOwn(other, key) ? other[key] : undefined;
  if (!Array.isArray(other)) return undefined;

  const id = container[Number(key)]?.id, atSamePlace = other[Number(key)];
  if (id === undefined) return other.length === container.length ? atSamePlace : undefined;
  if (atSamePlace?.id === id) return atSamePlace;
  if (!indexes.has(other)) indexes.set(other, new Map(other.map((item) => [item?.id, item])));
  return indexes.get(other)?.get(id);
}

export class Blender {
  #linear;
  #angles;

  /** @param {readonly string[]} linear @param {readonly string[]} angles */
  constructor(linear, angles) {
    this.#linear = linear;
    this.#angles = angles;
  }

  /**
   * Returns the view at a point between two ticks, and the view before that point.
   * @param {TimedView[]} views oldest first @param {number} at in ticks, and not before the first view
   * @returns {{ view: unknown, from: unknown }}
   */
  sample(views, at) {
    const i = views.findLastIndex(({ tick }) => tick <= at), [before, from, to, after] = [views[i - 1], views[i], views[i + 1], views[i + 2]];
    if (!to) return { view: from.view, from: from.view };
    const span = to.tick - from.tick;
    const time = { share: (at - from.tick) / span, before: (from.tick - before?.tick) / span, after: (after?.tick - to.tick) / span };
    return { view: this.blend(from.view, to.view, { before: before?.view, after: after?.view }, time), from: from.view };
  }

  /** Returns the largest difference between two entities' interpolated fields, at any depth. @param {any} a @param {any} b @returns {number} */
  distance(a, b, isLinear = false) {
    if (a === b) return 0;
    if (typeof a === "number" && typeof b === "number") return isLinear ? Math.abs(b - a) : 0;
    if (!isObject(a) || !isObject(b)) return 0;
    let largest = 0;
    for (const key of Object.keys(a)) {
      largest = Math.max(largest, this.distance(a[key], counterpart(a, key, b), Array.isArray(a) ? isLinear : this.#linear.includes(key)));
    }
    return largest;
  }

  /**
   * Returns `base`, with each interpolated field moved by `share` of its change between `from` and `to`.
   * @param {any} base @param {any} from @param {any} to @param {number} share @param {string} [field] @returns {any}
   */
  shift(base, from, to, share, field = "") {
    if (from === to) return base;
    if (typeof base === "number") return typeof from === "number" && typeof to === "number" ? base + this.#change(from, to, field) * share : base;
    if (!isObject(base)) return base;
    return mapParts(base, (part, key) => (
      this.shift(part, counterpart(base, key, from), counterpart(base, key, to), share, Array.isArray(base) ? field : String(key))
    ));
  }

  /**
   * Returns `from`, in which each linear field that is more than `limit` away from `to` has already arrived.
   * @param {any} from @param {any} to @param {number} limit @returns {any}
   */
  skipJumps(from, to, limit, isLinear = false) {
    if (typeof from === "number" && typeof to === "number") return isLinear && Math.abs(to - from) > limit ? to : from;
    if (!isObject(from)) return from;
    return mapParts(from, (part, key) => (
      this.skipJumps(part, counterpart(from, key, to), limit, Array.isArray(from) ? isLinear : this.#linear.includes(String(key)))
    ));
  }

  /**
   * Returns `from`, with its interpolated fields `share` of the way to `to`. An entity that teleports stays where it is.
   * @param {any} from @param {any} to @param {{ before: any, after: any }} around the neighboring views, if known
   * @param {{ share: number, before: number, after: number }} time the neighboring steps' durations are relative to this one's
   * @returns {any}
   */
  blend(from, to, { before, after }, time, field = "") {
    if (from === to || !isObject(from) || !isObject(to)) return from;
    if (this.#isTeleport(from, to, before, after, time, field)) return from;

    const isList = Array.isArray(from);
    /** @param {any} part @param {string | number} key */
    const blendPart = (part, key) => {
      const isNumber = typeof part === "number";
      if (!isNumber && !isObject(part)) return part;
      const next = counterpart(from, key, to), name = isList ? field : String(key);
      if (part === next) return part;
      if (isNumber) return typeof next === "number" ? part + this.#change(part, next, name) * time.share : part;
      return this.blend(part, next, { before: counterpart(from, key, before), after: counterpart(from, key, after) }, time, name);
    };
    if (!isList || !Array.isArray(to)) return mapParts(from, blendPart);

    // Most items of a long list neither change nor move.
    const items = [...from], nextItems = thaw(to);
    for (let i = 0; i < items.length; i++) if (items[i] !== nextItems[i]) items[i] = blendPart(items[i], i);
    return items;
  }

  /**
   * Reports whether an entity's step is much longer than each neighboring step that is known.
   * @param {any} from @param {any} to @param {any} before @param {any} after @param {{ before: number, after: number }} time @param {string} field
   */
  #isTeleport(from, to, before, after, time, field) {
    const step = this.#stepOf(from, to, field);
    if (!step || !isObject(before) && !isObject(after)) return false;
    if (isObject(before) && step <= TELEPORT_FACTOR * (this.#stepOf(before, from, field) / time.before)) return false;
    return !isObject(after) || step > TELEPORT_FACTOR * (this.#stepOf(to, after, field) / time.after);
  }

  /** Sums the changes of an entity's own interpolated fields. @param {any} a @param {any} b @param {string} field */
  #stepOf(a, b, field) {
    const keys = !Array.isArray(a) ? this.#linear : this.#linear.includes(field) ? a.keys() : [];
    let sum = 0;
    for (const key of keys) {
      const from = a[key], to = b[key];
      if (typeof from === "number" && typeof to === "number") sum += Math.abs(to - from);
    }
    return sum;
  }

  /** @param {number} from @param {number} to @param {string} field */
  #change(from, to, field) {
    if (this.#angles.includes(field)) return Math.atan2(Math.sin(to - from), Math.cos(to - from));
    return this.#linear.includes(field) ? to - from : 0;
  }
}

/** @param {any} container @param {(part: any, key: string | number) => unknown} map */
export function mapParts(container, map) {
  if (Array.isArray(container)) return thaw(container).map(map);
  const mapped = { ...container };
  for (const key of Object.keys(mapped)) mapped[key] = map(mapped[key], key);
  return mapped;
}
