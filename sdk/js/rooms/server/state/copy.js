import { MAX_DEPTH, checkJSON, isPrimitive, isRecord } from "../../shared/json.js";
import { Added, DraftNode, nodeOf } from "./draft-node.js";
import { trackedOf } from "./tracked-object.js";
/** @import { AddedObjects } from "./added-objects.js" */

/** The function, constructor or migration that makes a copy. @typedef {{ added?: AddedObjects, room?: symbol }} Copier */

/**
 * Returns a plain deep copy of a value, which may contain parts of a draft. It throws a TypeError if JSON cannot hold the value.
 * @param {unknown} root @param {string} name begins the path in an error
 * @param {Copier} [copier] without one, the copy has whatever a function has left in an added object
 */
export function deepCopy(root, name, copier) {
  /** @returns {never} */
  function fail() {
    checkJSON(root, name);
    throw new TypeError(`${name} has a value that JSON cannot hold`);
  }

  /** Returns an object's content without the writes that other functions have made to a constant. It never changes the object. @param {object} value */
  function contentOf(value) {
    const object = copier?.added?.resolve(value) ?? value, tracked = trackedOf(object);
    if (!tracked || copier?.added?.owns(tracked)) return object;
    return tracked.holders.length || copier && tracked.isConstantFor(copier.room) ? tracked.pristine : object;
  }

  /** @param {any} value @param {number} depth @param {boolean} isSlot whether it comes from a node's content @returns {unknown} */
  function copy(value, depth, isSlot) {
    if (typeof value !== "object" || !value) return value === 0 ? 0 : isPrimitive(value) ? value : fail(); // JSON has no -0
    if (depth > MAX_DEPTH) fail();
    if (isSlot && value instanceof Added) return copy(value.object, depth, false);
    const node = !isSlot ? nodeOf(value) : value instanceof DraftNode ? value : undefined;
    const content = node ? node.children ? node.ownContent() : node.content : isSlot ? value : contentOf(value), hasSlots = isSlot || Boolean(node);

    if (Array.isArray(content)) return Array.from(content).map((item) => copy(item, depth + 1, hasSlots));
    if (!isRecord(content)) fail();
    /** @type {Record<string, unknown>} */
    const record = {};
    for (const key of Object.keys(content)) {
      const part = content[key];
      if (key === "__proto__") fail();
      if (part !== undefined) record[key] = copy(part, depth + 1, hasSlots);
    }
    return record;
  }

  return root === undefined ? root : copy(root, 0, false);
}
