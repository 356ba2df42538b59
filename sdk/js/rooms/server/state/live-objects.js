// Lists the objects on the heap.

import { createRequire } from "node:module";
import { inspect } from "node:util";

/** Some builds of Node lack the inspector, and a CommonJS bundle lacks `import.meta.url`. */
const loadBuiltin = createRequire(process.execPath);
const HANDOVER = "trunkline.liveObjects";

/** Returns every object that inherits from Object.prototype, or undefined if the runtime cannot list them. */
export function liveObjects() {
  const probe = {};
  const list = process.permission ? listWithoutInspector : listWithInspector;
  try {
    const objects = list();
    return objects.includes(probe) ? objects : undefined;
  } catch {
    return undefined;
  }
}

/** A session in the same thread responds synchronously, and opens no port. @returns {object[]} */
function listWithInspector() {
  const session = new (loadBuiltin("node:inspector").Session)();
  /** @param {string} method @param {object} parameters @returns {any} */
  function post(method, parameters) {
    let response;
    session.post(method, parameters, (/** @type {unknown} */ _, /** @type {unknown} */ result) => response = result);
    return response;
  }

  session.connect();
  try {
    const prototypeObjectId = post("Runtime.evaluate", { expression: "Object.prototype" }).result.objectId;
    const { objectId } = post("Runtime.queryObjects", { prototypeObjectId }).objects;
    post("Runtime.callFunctionOn", { objectId, functionDeclaration: `function () { globalThis[Symbol.for("${HANDOVER}")] = this; }` });
    return Reflect.get(globalThis, Symbol.for(HANDOVER));
  } finally {
    Reflect.deleteProperty(globalThis, Symbol.for(HANDOVER));
    session.disconnect();
  }
}

/**
 * Node's permission model has no inspector. `v8.queryObjects` only formats the objects, so they are collected when it reads their tags.
 * One exception would end the listing, so it leaves out custom formatters, which throw on a prototype.
 */
function listWithoutInspector() {
  /** @type {Set<object>} */
  const objects = new Set();
  /** @this {object} */
  function get() {
    objects.add(this);
  }

  const { customInspect } = inspect.defaultOptions;
  inspect.defaultOptions.customInspect = false;
  Object.defineProperty(Object.prototype, Symbol.toStringTag, { get, configurable: true });
  try {
    loadBuiltin("node:v8").queryObjects(Object, { format: "summary" });
  } finally {
    Reflect.deleteProperty(Object.prototype, Symbol.toStringTag);
    inspect.defaultOptions.customInspect = customInspect;
  }
  return [...objects];
}
