// A key such as "constructor" leads from plain data to JavaScript's built-in objects. Hiding those would break code that compares
// constructors, as deep equality does, so writes to them are detected and reverted instead.

const { getPrototypeOf, hasOwn, keys: keysOf } = Object; // a write may have replaced the originals

/** The built-in objects that plain data leads to, with their paths. @type {Map<any, string>} */
let paths = new Map();
/** @type {Baseline[]} */
let baselines = [];
/** The prototypes that a string, number or boolean leads to. @type {Baseline[]} */
let prototypes = [];

/** The intact content of one built-in object. */
class Baseline {
  /** @param {any} object */
  constructor(object) {
    this.object = object;
    this.prototype = getPrototypeOf(object);
    this.descriptors = Object.getOwnPropertyDescriptors(object);
    this.keys = keysOf(this.descriptors).filter((key) => this.descriptors[key].writable);
    this.values = this.keys.map((key) => object[key]);
  }

  /** Reverts the object, and returns the path of one damaged property, if any. */
  revert() {
    const { object, keys, values, descriptors } = this;
    let damaged;
    if (getPrototypeOf(object) !== this.prototype) {
      Reflect.setPrototypeOf(object, this.prototype);
      damaged = "__proto__";
    }
    for (let i = 0; i < keys.length; i++) {
      const value = object[keys[i]];
      if (value === values[i] || isPolyfill(value)) continue;
      Reflect.defineProperty(object, keys[i], descriptors[keys[i]]);
      damaged = keys[i];
    }
    for (const key of keysOf(object)) {
      if (hasOwn(descriptors, key) || isPolyfill(object[key])) continue;
      Reflect.deleteProperty(object, key);
      damaged = key;
    }
    return damaged === undefined ? undefined : `${paths.get(object)}.${damaged}`;
  }
}

/** Only the program can supply a function that is not built in. @param {unknown} value */
const isPolyfill = (value) => typeof value === "function" && !paths.has(value);

/** Reports whether JSON may contain one of the two keys that lead from a primitive to a prototype. @param {string} json */
export const mayNamePrototype = (json) => /__proto__|constructor|\\u00[4-7]/.test(json);

/** Accepts the built-in objects as the program has set them up. */
export function recordBuiltins() {
  const types = [Object, Array, Function, String, Number, Boolean];
  paths = new Map(types.map((type) => [type, type.name]));
  for (const type of types) paths.set(type.prototype, `${type.name}.prototype`);
  for (const [object, path] of [...paths]) {
    for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(object))) {
      if (isPolyfill(value)) paths.set(value, `${path}.${key}`);
    }
  }
  baselines = [...paths.keys()].map((object) => new Baseline(object));
  prototypes = baselines.filter(({ object }) => types.some((type) => type !== Array && type.prototype === object));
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
    suspect.#revert(baselines);
  }

  /** Call it before the function gets a value that leads to built-in objects. @param {() => string} [path] of that value */
  arm(path = () => "state") {
    this.#path = path;
    if (BuiltinWatch.#suspect === this) return;
    BuiltinWatch.#settle();
    BuiltinWatch.#suspect = this;
    queueMicrotask(BuiltinWatch.#settle); // the function may await
  }

  /**
   * Reverts the function's writes to built-in objects, and throws if there were any.
   * @param {boolean} isQuick limits the check of a watch that was never armed to new keys in Object.prototype, for hot paths
   */
  check(isQuick) {
    if (isQuick && !this.#path && !keysOf(Object.prototype).length) return;
    const isSettled = BuiltinWatch.#suspect === this;
    BuiltinWatch.#settle();
    if (!isSettled) this.#revert(this.#path ? baselines : prototypes);
    if (this.#error) throw this.#error;
  }

  /** @param {Baseline[]} list */
  #revert(list) {
    let damaged;
    for (const baseline of list) damaged = baseline.revert() ?? damaged;
    if (!damaged) return;
    this.#error ??= new TypeError(`a write through ${this.#path?.() ?? "state"} went to the built-in ${damaged}, and was undone; ` +
      "check keys that clients choose with Object.hasOwn");
  }
}
