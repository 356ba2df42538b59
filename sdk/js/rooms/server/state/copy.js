import { MAX_DEPTH, checkJSON, isPrimitive, isRecord } from "../../shared/json.js";
import { ConstantGuard, isConstant } from "./constants.js";
import { Added, DraftNode, nodeOf } from "./draft-node.js";
/** @import { Draft } from "./draft.js" */

/** An untouched slot has a node too, if the function has read the same object from another place. @param {object} slot @param {Draft} draft */
const nodeOfSlot = (slot, draft) => slot instanceof DraftNode ? slot : draft.aliasedNodes?.get(slot);

/** Copies a room's initial state. An object that is in two places stays one object, unless it is a constant. @param {unknown} state */
export const copyState = (state) => deepCopy(state, "state", new Map());

/** Like `copyState`, but throws if the migration has added a changed constant, as a function does. @param {any} state */
export function copyMigrated(state) {
  const constants = new ConstantGuard(Symbol("migration"), () => {});
  constants.search([state]);
  try {
    constants.check();
    return copyState(state);
  } finally {
    constants.undo();
  }
}

/**
 * Returns a plain deep copy of a value, which may contain parts of a draft. It throws a TypeError if JSON cannot hold the value.
 * @param {unknown} root @param {string} name begins the path in an error
 * @param {Map<object, unknown>} [copies] collects the copies, so that an object is copied only once
 * @returns {any}
 */
export function deepCopy(root, name, copies) {
  /** @returns {never} */
  function fail() {
    checkJSON(root, name);
    throw new TypeError(`${name} has a value that JSON cannot hold`);
  }

  /** @param {any} value @param {number} depth @param {Draft} [draft] if the value is a slot in one of its nodes @returns {unknown} */
  function copy(value, depth, draft) {
    if (typeof value !== "object" || !value) return value === 0 ? 0 : isPrimitive(value) ? value : fail(); // JSON has no -0
    if (depth > MAX_DEPTH) fail();
    if (!copies || isConstant(value) || Object.isFrozen(value)) return copyObject(value, depth, draft);
    if (!copies.has(value)) copies.set(value, copyObject(value, depth, draft));
    return copies.get(value);
  }

  /** @param {any} value @param {number} depth @param {Draft | undefined} draft @returns {unknown} */
  function copyObject(value, depth, draft) {
    if (draft && value instanceof Added) return copy(value.object, depth);
    const node = draft ? nodeOfSlot(value, draft) : nodeOf(value), owner = node?.draft ?? draft;
    if (node?.overlay) node.ownContent();
    const content = node ? node.content : value;

    if (Array.isArray(content)) return Array.from(content).map((item) => copy(item, depth + 1, owner));
    if (!isRecord(content)) fail();
    /** @type {Record<string, unknown>} */
    const record = {};
    for (const key of Object.keys(content)) {
      const part = content[key];
      if (key === "__proto__") fail();
      if (part !== undefined) record[key] = copy(part, depth + 1, owner);
    }
    return record;
  }

  return root === undefined ? root : copy(root, 0);
}
