// An object that is stored in two places is one object in the snapshot, and the record saves its paths. Copy-on-write would change only
// one of the places, so a later function that changes the object fails.

import { isContainer, step } from "../../shared/json.js";
import { Routes } from "./routes.js";
import { forEachObject } from "./shallow.js";

/** The keys that lead from a state to one of its parts. @typedef {(string | number)[]} Keys */
/** The places of each object that has several. @typedef {Keys[][]} SavedAliases */

/** The objects of a state that may be in several places, with all their parts. Most states have none. @type {WeakMap<object, Set<object>>} */
const aliased = new WeakMap();

/** @param {object} state */
export const aliasedIn = (state) => aliased.get(state);

/** @param {object} state @param {Set<object> | undefined} objects */
export function setAliased(state, objects) {
  if (objects) aliased.set(state, objects);
}

/** Adds an object and its parts to a set, which it creates if needed. @param {Set<object> | undefined} objects @param {object} object */
export function withParts(objects = new Set(), object) {
  if (objects.has(object)) return objects;
  objects.add(object);
  forEachObject(object, (part) => withParts(objects, part));
  return objects;
}

/** @param {string} one @param {string} other */
export function aliasError(one, other) {
  return new TypeError(`${one} and ${other} are the same object, which cannot be changed while it is in two places; ` +
    "store an ID or an index in one of them, or copy(value) if you want two objects");
}

/** @param {Keys} keys */
export const formatPath = (keys) => `state${keys.map(step).join("")}`;

/**
 * Returns the places of the wanted objects. It looks inside each of them only once, and inside other objects each time.
 * @param {object} state @param {{ has: (object: object) => boolean }} wanted @param {Routes} [routes] without them, it looks everywhere
 */
export function placesOf(state, wanted, routes) {
  /** @type {Map<object, Keys[]>} */
  const places = new Map();
  /** @type {Keys} */
  const keys = [];
  /** @param {object} container */
  const enter = (container) => routes ? routes.follow(container, visit) : forEachObject(container, visit);
  /** @param {object} part @param {string | number} key */
  function visit(part, key) {
    keys.push(key);
    const isWanted = wanted.has(part), known = isWanted ? places.get(part) : undefined;
    if (known) {
      known.push([...keys]);
    } else {
      if (isWanted) places.set(part, [[...keys]]);
      enter(part);
    }
    keys.pop();
  }
  enter(state);
  return places;
}

/** Returns what the record saves, and forgets the objects that are back in one place. @param {object} state @returns {SavedAliases | undefined} */
export function saveAliases(state) {
  const candidates = aliased.get(state);
  if (!candidates) return undefined;
  const groups = [];
  let remaining;
  for (const [object, places] of placesOf(state, candidates, Routes.to(candidates))) {
    if (places.length < 2) continue;
    groups.push(places);
    remaining = withParts(remaining, object);
  }
  aliased.delete(state);
  if (!remaining) return undefined;
  aliased.set(state, remaining);
  new Routes(remaining).addPaths(state, groups);
  return groups;
}

/** Unlike `aliasedIn`, it is exact. @param {object} state @param {object} object */
export function isAliased(state, object) {
  saveAliases(state);
  return Boolean(aliased.get(state)?.has(object));
}

/** Makes the saved places of a parsed state share their objects again. @param {unknown} state @param {SavedAliases} groups */
export function linkAliases(state, groups) {
  for (const [first, ...others] of groups) {
    const object = partAt(state, first), json = JSON.stringify(object);
    for (const keys of others) {
      // A tool may have edited the stored state without updating the paths.
      if (!object || JSON.stringify(partAt(state, keys)) !== json) continue;
      partAt(state, keys.slice(0, -1))[keys[keys.length - 1]] = object;
    }
  }
}

/** @param {any} state @param {Keys} keys @returns {any} */
export function partAt(state, keys) {
  let part = state;
  for (const key of keys) part = isContainer(part) && Object.hasOwn(part, key) ? Reflect.get(part, key) : undefined;
  return isContainer(part) ? part : undefined;
}
