// Turns a draft or a loaded value into a snapshot's state: plain, deeply frozen, and unchanged by a round trip through JSON.

import { MAX_DEPTH, checkJSON, isContainer, isPrimitive, step } from "../../shared/json.js";
import { setAliased, withParts } from "./aliases.js";
import { deepCopy } from "./copy.js";
import { Added, DELETED, DraftNode, nodeOf } from "./draft-node.js";
import { findName, namedKeyError } from "./named-keys.js";
import { Routes } from "./routes.js";
import { forEachObject, isShallowEqual, shallowCopy } from "./shallow.js";
import { passTwin } from "./twins.js";
/** @import { Keys } from "./aliases.js" */
/** @import { Origin } from "./constants.js" */
/** @import { Draft } from "./draft.js" */

/**
 * The position of an object in the new state, the object once it is sealed, and another position if it has several.
 * @typedef {{ parent?: Place, key: string | number, depth: number, result?: object, again?: Place }} Place
 */

const MAX_FROZEN_PATHS = 5;

/** @param {Place} place @returns {string} */
export const pathOf = ({ parent, key }) => parent ? pathOf(parent) + step(key) : String(key);
/** @param {Place} place */
const pathTo = (place) => () => pathOf(place);
/** @param {Place} place @returns {Keys} */
const keysOf = ({ parent, key }) => parent ? [...keysOf(parent), key] : [];

/** @param {unknown} state @returns {asserts state is object} */
export function checkRoot(state) {
  if (typeof state !== "object" || state === null) throw new TypeError(`the state must be an object or an array, got ${state === null ? null : typeof state}`);
}

/** Freezes a state that nothing else refers to, and returns it. It throws unless the state is a JSON object or array. @param {unknown} state */
export function seal(state) {
  checkRoot(state);
  /** @type {Set<object> | undefined} */
  let aliased;
  checkJSON(state, "state", undefined, (part) => {
    if (Object.isFrozen(part)) aliased = withParts(aliased, part); // this is its second place
    else Object.freeze(part);
  });
  setAliased(state, aliased);
  return state;
}

/** Copies, checks and freezes the changed parts of one draft, in one pass. A draft can be sealed only once, but stays usable. */
export class Sealer {
  /** The paths of the first few frozen objects that were added. @type {string[]} */
  frozenPaths = [];
  #draft;
  /** @type {Origin[]} */
  #placed = [];
  #routes;
  /** @type {DraftNode[]} */
  #nodesOnRoutes = [];
  /** @type {Place[]} */
  #aliasedPlaces = [];

  /** @param {Draft} draft */
  constructor(draft) {
    this.#draft = draft;
    this.#routes = Routes.to(draft.aliased);
  }

  /** Returns the new state, which is the old one if nothing has changed. @param {unknown} slot @returns {object} */
  seal(slot) {
    checkRoot(slot);
    try {
      const state = this.#sealSlot(slot, { key: "state", depth: 0 });
      this.#routes?.addDraft(this.#nodesOnRoutes, this.#aliasedPlaces);
      return state;
    } finally {
      for (const origin of this.#placed) origin.place = undefined;
    }
  }

  /** @param {object} slot @param {Place} place */
  #sealSlot(slot, place) {
    if (slot instanceof DraftNode) return this.#sealNode(slot, place);
    return slot instanceof Added ? this.#sealAdded(slot.object, place) : slot;
  }

  /** @param {DraftNode} node @param {Place} place @returns {object} */
  #sealNode(node, place) {
    const { base, content } = node;
    if (node.place) return this.#sealAgain(node.place, place);
    node.place = place;
    if (this.#routes?.has(base)) this.#nodesOnRoutes.push(node);
    const copy = content === base ? this.#withOverlay(node, place) : this.#copy(content, place, node);
    const result = copy === base || content !== base && isShallowEqual(copy, base) ? base : Object.freeze(copy);
    if (place.depth > node.depth) checkDepth(result, place);
    if (result !== base) passTwin(base, result);
    return place.result = result;
  }

  /** Returns a node's base, or a copy if the overlay changes it. @param {DraftNode} node @param {Place} place @returns {object} */
  #withOverlay({ base, overlay }, place) {
    if (!overlay) return base;
    let copy = base;
    for (const [name, slot] of overlay) {
      const key = Array.isArray(base) ? Number(name) : String(name);
      let part = slot;
      if (typeof slot === "object" && slot) part = this.#sealSlot(slot, { parent: place, key, depth: place.depth + 1, result: undefined });
      else if (slot !== DELETED && !isPrimitive(slot)) checkJSON(slot, pathOf(place) + step(key));
      if (part === DELETED ? !Object.hasOwn(base, key) : Object.is(part, base[key])) continue;

      if (copy === base) copy = shallowCopy(base);
      if (part === DELETED) delete copy[key];
      else copy[key] = part;
    }
    return copy;
  }

  /** @param {object} value @param {Place} place @returns {object} */
  #sealAdded(value, place) {
    const node = nodeOf(value), { constants } = this.#draft;
    if (node?.draft === this.#draft) return this.#sealNode(node, place);
    const object = node ? deepCopy(value, pathOf(place)) : value;
    if (!isContainer(object)) return checkJSON(object, pathOf(place));
    const name = findName(object);
    if (name) throw namedKeyError(pathOf(place), name);

    const origin = constants.note(object, pathTo(place));
    if (origin.place && !constants.isReadOnly(origin)) return this.#sealAgain(origin.place, place);
    if (this.frozenPaths.length < MAX_FROZEN_PATHS && Object.isFrozen(object)) this.frozenPaths.push(pathOf(place));
    origin.place = place;
    this.#placed.push(origin);
    this.#draft.originals?.watch(object, keysOf(place));
    return place.result = Object.freeze(this.#copy(object, place));
  }

  /** @param {Place} first @param {Place} place */
  #sealAgain(first, place) {
    if (!first.result) throw tooDeep(place);
    first.again = place;
    if (place.depth > first.depth) checkDepth(first.result, place);
    if (!this.#draft.aliased) {
      this.#draft.aliased = new Set();
      this.#routes = new Routes(this.#draft.aliased);
    }
    withParts(this.#draft.aliased, first.result);
    this.#aliasedPlaces.push(first, place);
    return first.result;
  }

  /** Returns a copy with sealed parts, and without undefined properties. @param {any} content @param {Place} place @param {DraftNode} [node] whose content it is */
  #copy(content, place, node) {
    if (place.depth > MAX_DEPTH) throw tooDeep(place);
    const copy = shallowCopy(content), keys = Array.isArray(copy) ? undefined : Object.keys(copy), { length } = keys ?? copy, depth = place.depth + 1;
    for (let i = 0; i < length; i++) {
      const key = keys ? keys[i] : i, part = copy[key];
      if (key === "__proto__") throw new TypeError(`${pathOf(place)} has the forbidden key "__proto__"`);
      if (typeof part === "object" && part) {
        if (!node) copy[key] = this.#sealAdded(part, { parent: place, key, depth, result: undefined });
        else if (part instanceof DraftNode || part instanceof Added) copy[key] = this.#sealSlot(part, { parent: place, key, depth, result: undefined });
      } else if (part === undefined) {
        if (!keys) throw new TypeError(`${pathOf(place)}${step(key)} is undefined, which JSON cannot hold`);
        delete copy[key];
      } else if (!isPrimitive(part)) {
        checkJSON(part, pathOf(place) + step(key));
      }
    }
    return copy;
  }
}

/** @param {Place} place */
const tooDeep = (place) => new TypeError(`${pathOf(place)} is nested too deeply, or contains itself`);

/** Throws if a sealed object has moved too deep. @param {object} object @param {Place} place */
function checkDepth(object, place) {
  if (isTooDeep(object, place.depth)) throw tooDeep(place);
}

/** Reports whether a sealed object would exceed the nesting limit at a depth. @param {object} object @param {number} depth */
export function isTooDeep(object, depth) {
  let isDeep = depth > MAX_DEPTH;
  forEachObject(object, (part) => isDeep ||= isTooDeep(part, depth + 1));
  return isDeep;
}
