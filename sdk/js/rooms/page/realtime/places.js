// Finds an entity in a view, recognizes it in another view, and replaces it.

import { isObject, mapParts } from "../../shared/realtime/blend.js";

/** @typedef {{ entity: object, view: unknown, path: string[] }} Place */

/**
 * Returns undefined without an entity, and throws if it is not a part of the view.
 * @param {unknown} entity @param {unknown} view @param {Place | undefined} likely its path is tried before a search @returns {Place | undefined}
 */
export function placeOf(entity, view, likely) {
  if (!isObject(entity) || !isObject(view)) return undefined;
  if (likely?.path.reduce((part, key) => part?.[key], view) === entity) return { entity, view, path: likely.path };

  const path = search(entity, view);
  if (!path) throw new TypeError("own must return an object of the view itself, such as view.players[game.user], and not a copy");
  return { entity, view, path };
}

/** Searches level by level, because an entity is rarely as deep as a map's tiles. @param {object} part @param {unknown} root */
function search(part, root) {
  /** @type {{ value: unknown, path: string[] }[]} */
  const queue = [{ value: root, path: [] }];
  for (const { value, path } of queue) {
    if (value === part) return path;
    for (const [key, child] of Object.entries(isObject(value) ? value : {})) if (isObject(child)) queue.push({ value: child, path: [...path, key] });
  }
}

/**
 * A list's items match by `id`, or else by position. If a list without IDs has changed its length, any of its items may be the same.
 * @param {Place | undefined} a @param {Place | undefined} b
 */
export function isSameEntity(a, b) {
  if (!a || !b || a.path.length !== b.path.length) return false;
  let /** @type {any} */ inA = a.view, /** @type {any} */ inB = b.view;
  for (const [i, key] of a.path.entries()) {
    const otherKey = b.path[i], id = inA[key].id;
    if (Array.isArray(inA) && id !== undefined) {
      if (id !== inB[otherKey].id) return false;
    } else if (key !== otherKey && !(Array.isArray(inA) && inA.length !== inB.length)) {
      return false;
    }
    inA = inA[key];
    inB = inB[otherKey];
  }
  return true;
}

/** @param {unknown} container @param {string[]} path @param {unknown} value @returns {any} */
export function replace(container, path, value) {
  return path.length ? mapParts(container, (part, key) => String(key) === path[0] ? replace(part, path.slice(1), value) : part) : value;
}
