// Checks that a value survives a round trip through JSON unchanged.

/** The nesting limit. It also stops the traversal of a cyclic value. */
export const MAX_DEPTH = 100;

/** @param {any} value @returns {value is Record<string, any>} */
export function isRecord(value) {
  if (typeof value !== "object" || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null; // a test runner may have an Object of its own
}

/** @param {unknown} value @returns {value is object} */
export const isContainer = (value) => Array.isArray(value) || isRecord(value);

/** Copies a frozen array before a loop, which V8 does much faster than it reads one item by item. @param {unknown[]} array */
export const thaw = (array) => Object.isFrozen(array) ? Array.from(array) : array;

/** @param {unknown} value */
export const isPrimitive = (value) => value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);

/** @param {any} value */
function describe(value) {
  if (value === undefined || typeof value === "number") return String(value);
  return `of the type ${typeof value === "object" ? value.constructor?.name : typeof value}`;
}

/** Formats one step of a path. @param {string | number} key */
export const step = (key) => /^[a-z_$][\w$]*$/i.test(String(key)) ? `.${key}` : `[${JSON.stringify(key)}]`;

/**
 * Returns `root`, or throws a TypeError with the path of the first part that JSON cannot hold. A property or `root` may be undefined.
 * @template T
 * @param {T} root
 * @param {string} name begins the path
 * @param {unknown} [checked] an earlier value that has passed. The parts that both have at the same place are skipped
 * @param {(container: any) => void} [visit] is called with each array and object that is not skipped, after its content has passed
 * @returns {T}
 */
export function checkJSON(root, name, checked, visit) {
  /** @type {(string | number)[]} */
  const path = [];
  const fail = (/** @type {string} */ problem) => {
    throw new TypeError(`${name}${path.map(step).join("")} ${problem}`);
  };

  /** @param {any} value @param {any} old @param {string | number} key */
  function checkPart(value, old, key) {
    if (isPrimitive(value) || value === old && typeof old === "object") return;
    path.push(key);
    check(value, old);
    path.pop();
  }

  /** @param {any} value @param {any} old */
  function check(value, old) {
    if (path.length > MAX_DEPTH) fail("is nested too deeply, or contains itself");
    if (Array.isArray(value)) {
      const items = thaw(value), oldItems = Array.isArray(old) ? thaw(old) : [];
      for (let i = 0; i < items.length; i++) if (items[i] !== oldItems[i] || items[i] === undefined) checkPart(items[i], oldItems[i], i);
    } else if (isRecord(value)) {
      for (const key of Object.keys(value)) {
        if (key === "__proto__") fail('has the forbidden key "__proto__"');
        if (value[key] !== undefined) checkPart(value[key], old?.[key], key);
      }
    } else {
      fail(`is ${describe(value)}, which JSON cannot hold`);
    }
    visit?.(value);
  }

  if (root !== undefined && root !== checked && !isPrimitive(root)) check(root, checked);
  return root;
}

/**
 * Returns a deep copy of a value. It throws a TypeError if JSON cannot hold the value.
 * @param {unknown} value @param {string} name @returns {unknown}
 */
export const copyJSON = (value, name) => value === undefined ? value : JSON.parse(JSON.stringify(checkJSON(value, name)));
