import { MAX_DEPTH, checkJSON, isPrimitive, isRecord } from "../../shared/json.js";
import { isSealed } from "../state/twins.js";

/** The objects outside a Mirror that have proved to be deeply frozen JSON, such as a level's map. @type {WeakSet<object>} */
const immutable = new WeakSet();

/**
 * Returns a view that can never change, because later deltas refer to it. It copies all but the deeply frozen parts, drops undefined
 * properties, and throws if JSON cannot hold the view.
 * @param {unknown} view @param {unknown} before the user's previous result
 */
export function captureView(view, before) {
  /** @param {any} value @param {any} old @param {number} depth @returns {unknown} */
  function capture(value, old, depth) {
    if (typeof value !== "object" || !value) return isPrimitive(value) ? value : fail();
    if (isSealed(value)) return value;
    if (!Object.isFrozen(value)) return copy(value, old, depth);
    if (immutable.has(value)) return value;

    const copied = copy(value, undefined, depth);
    if (!hasOnlyPartsOf(value, copied)) return copied;
    immutable.add(value);
    return value;
  }

  /** @param {any} value @param {any} old @param {number} depth @returns {object} */
  function copy(value, old, depth) {
    if (depth > MAX_DEPTH) fail();
    if (Array.isArray(value)) {
      const items = [...value], olds = Array.isArray(old) ? old : [];
      for (let i = 0; i < items.length; i++) if (items[i] !== olds[i] || items[i] === undefined) items[i] = capture(items[i], olds[i], depth + 1);
      return items;
    }
    if (!isRecord(value)) fail();
    /** @type {Record<string, unknown>} */
    const record = {};
    for (const key of Object.keys(value)) {
      const part = value[key];
      if (key === "__proto__") fail();
      if (part !== undefined) record[key] = capture(part, old?.[key], depth + 1);
    }
    return record;
  }

  /** @returns {never} */
  function fail() {
    checkJSON(view, "view"); // it names the invalid part
    throw new TypeError("the view has a value that JSON cannot hold");
  }

  return view === undefined ? view : capture(view, before, 0);
}

/** Reports whether an object has no getter, and no part that its copy has replaced or dropped. @param {object} object @param {any} copied */
function hasOnlyPartsOf(object, copied) {
  return Object.keys(object).every((key) => copied[key] !== undefined && Object.getOwnPropertyDescriptor(object, key)?.value === copied[key]);
}
