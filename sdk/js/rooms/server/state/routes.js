// Remembers where a state's aliased objects are, so that a commit need not search the rest of the state.

import { forEachObject } from "./shallow.js";
/** @import { SavedAliases } from "./aliases.js" */
/** @import { DraftNode } from "./draft-node.js" */
/** @import { Place } from "./seal.js" */

/** @type {WeakMap<Set<object>, Routes>} */
const routesTo = new WeakMap();

/** The containers that lead to a set of aliased objects. It may list too many, so the states that share the set can share it too. */
export class Routes {
  #aliased;
  /** The keys to follow in each container, or undefined if any key may lead on. @type {WeakMap<object, Set<string | number> | undefined>} */
  #keys = new WeakMap();

  /** Returns undefined unless the routes to the set are known. @param {Set<object> | undefined} aliased */
  static to(aliased) {
    return aliased && routesTo.get(aliased);
  }

  /** @param {Set<object>} aliased */
  constructor(aliased) {
    this.#aliased = aliased;
    routesTo.set(aliased, this);
  }

  /** Reports whether an object may be or contain an aliased one. @param {object} object */
  has(object) {
    return this.#keys.has(object) || this.#aliased.has(object);
  }

  /** Calls `visit` for the parts of a container that are on a route. @param {any} container @param {(part: any, key: any) => void} visit */
  follow(container, visit) {
    const keys = this.#keysOf(container);
    if (!keys) forEachObject(container, (part, key) => this.has(part) && visit(part, key));
    for (const key of keys ?? []) if (Object.hasOwn(container, key) && this.has(container[key])) visit(container[key], key);
  }

  /** @param {object} state @param {SavedAliases} groups */
  addPaths(state, groups) {
    for (const keys of groups.flat()) {
      let container = state;
      for (const key of keys) {
        this.#addStep(container, key);
        container = Reflect.get(container, key);
      }
    }
  }

  /**
   * Adds the routes of a sealed draft. An object leaves its container only through a node, so the Sealer has met each one that has moved.
   * @param {DraftNode[]} nodes those whose bases are on a route @param {Place[]} places those that the draft has aliased
   */
  addDraft(nodes, places) {
    for (const { base, place, hasShifted } of nodes) {
      if (!place?.result || place.result === base) continue;
      const keys = hasShifted ? undefined : this.#keysOf(base);
      this.#keys.set(place.result, keys && new Set(keys));
    }
    for (const { place } of nodes) this.#addPlace(place);
    for (const place of places) this.#addPlace(place);
  }

  /** All parts of an aliased object count as aliased. @param {object} container */
  #keysOf(container) {
    return this.#aliased.has(container) ? undefined : this.#keys.get(container);
  }

  /** @param {Place | undefined} place */
  #addPlace(place) {
    for (; place?.parent?.result; place = place.parent) this.#addStep(place.parent.result, place.key);
  }

  /** @param {object} container @param {string | number} key */
  #addStep(container, key) {
    if (this.#keys.has(container)) this.#keys.get(container)?.add(key);
    else this.#keys.set(container, new Set([key]));
  }
}
