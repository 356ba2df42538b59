// A key such as "constructor" leads from plain data to JavaScript's built-in objects. Hiding those would break code that compares
// constructors, as deep equality does, so writes to them are detected and reverted instead.

/** @typedef {{ path: string, object: any, keys: string[], values: unknown[], descriptors: PropertyDescriptorMap }} Baseline */

/** Records the built-in objects and methods that plain data inherits. @returns {Baseline[]} */
function record() {
  /** @type {Map<any, string>} */
  const paths = new Map([Object, Array, Function, String, Number, Boolean].map((type) => [type, type.name]));
  const baselines = [];
  for (const [object, path] of paths) {
    const descriptors = Object.getOwnPropertyDescriptors(object), keys = Object.keys(descriptors).filter((key) => descriptors[key].writable);
    baselines.push({ path, object, keys, values: keys.map((key) => object[key]), descriptors });
    for (const [key, { value }] of Object.entries(descriptors)) {
      const isInherited = key === "prototype" || [Object, Array, Function].some((type) => object === type.prototype);
      if (isInherited && Object(value) === value && !paths.has(value)) paths.set(value, `${path}.${key}`);
    }
  }
  return baselines;
}

/** @type {Baseline[]} */
let baselines = [];

/** Accepts the built-in objects as the program has set them up. */
export function recordBuiltins() {
  baselines = record();
}

/** Reverts all data that was written to built-in objects, and returns the path of one such write. Functions stay, since polyfills add them. */
function revert() {
  let damaged;
  for (const { path, object, keys, values, descriptors } of baselines) {
    for (let i = 0; i < keys.length; i++) {
      const value = object[keys[i]];
      if (value === values[i] || typeof value === "function") continue;
      Reflect.defineProperty(object, keys[i], descriptors[keys[i]]);
      damaged ??= `${path}.${keys[i]}`;
    }
    for (const key of Object.keys(object)) {
      if (Object.hasOwn(descriptors, key) || typeof object[key] === "function") continue;
      Reflect.deleteProperty(object, key);
      damaged ??= `${path}.${key}`;
    }
  }
  return damaged;
}

/** The prototypes that a string, number or boolean in the state leads to. */
const PROTOTYPES = [Object, String, Number, Boolean, Function].map((type) => type.prototype);

/** A quick test for the usual damage. Nearly every function reads a primitive, and `revert` is too slow to run for all of them. */
function looksDamaged() {
  if (PROTOTYPES.some((prototype) => Object.keys(prototype).length)) return true;
  const { toString, valueOf, hasOwnProperty } = Object.prototype;
  return typeof toString !== "function" || typeof valueOf !== "function" || typeof hasOwnProperty !== "function";
}

/** Attributes writes to built-in objects to the function that made them, although the functions of several rooms interleave. */
export class BuiltinWatch {
  /** The watch whose function may have made a write that is not reverted yet. @type {BuiltinWatch | undefined} */
  static #suspect;
  /** @type {(() => string) | undefined} */
  #path;
  /** @type {Error | undefined} */
  #error;

  static #settle() {
    const suspect = BuiltinWatch.#suspect;
    if (!suspect) return;
    BuiltinWatch.#suspect = undefined;
    const damaged = revert();
    if (!damaged) return;
    suspect.#error ??= new TypeError(`a write through ${suspect.#path?.()} went to the built-in ${damaged}, and was undone; ` +
      "check keys that clients choose with Object.hasOwn");
  }

  /** Call it before the function gets a value that leads to built-in objects. @param {() => string} [path] of that value */
  arm(path = () => "state") {
    this.#path = path;
    if (BuiltinWatch.#suspect === this) return;
    BuiltinWatch.#settle();
    BuiltinWatch.#suspect = this;
    queueMicrotask(BuiltinWatch.#settle); // the function may await
  }

  /** Reverts the function's writes to built-in objects, and throws if there were any. */
  check() {
    if (!this.#path && !looksDamaged()) return;
    this.arm(this.#path);
    BuiltinWatch.#settle();
    if (this.#error) throw this.#error;
  }
}
