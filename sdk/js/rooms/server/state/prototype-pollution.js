// A key such as "constructor" leads from plain data to JavaScript's built-in objects. Hiding those would break code that compares
// constructors, as deep equality does, so writes to them are detected and reverted instead.

// A write may have replaced the originals.
const { getOwnPropertyDescriptor, getPrototypeOf, hasOwn, keys: keysOf } = Object, { propertyIsEnumerable } = Object.prototype;

/** The built-in objects that plain data leads to, with their paths. @type {Map<any, string>} */
let paths = new Map();
/** @type {Baseline[]} */
let baselines = [];
/** Matches a key that a string, number or boolean inherits, or an escape that could spell one. */
const INHERITED = new RegExp(`\\b(${[Object, String, Number].flatMap((type) => Object.getOwnPropertyNames(type.prototype)).join("|")})\\b|\\\\u00[4-7]`);

export const FORBIDDEN_KEY = 'cannot have the key "__proto__"; reject that key in the schema, or add a prefix to keys that clients choose';

/** @type {PropertyDescriptor} */
const HIDDEN_PROTOTYPE = {
  configurable: true,
  get() {},
  set() {
    throw new TypeError(`an object in the state ${FORBIDDEN_KEY}`);
  },
};

/** Hiding `__proto__` makes an object slow. On later objects, a write through that key is still undone, and fails the function. */
const MAX_HIDDEN = 100;

/** Hides `__proto__` on the first objects that one function adds, since no proxy covers them. */
export class PrototypeHider {
  /** @type {object[]} */
  #objects = [];
  #hidden = 0;
  #hasEnded = false;

  /** @param {object} object */
  add(object) {
    if (this.#objects.length < MAX_HIDDEN) this.#objects.push(object);
  }

  hide() {
    while (!this.#hasEnded && this.#hidden < this.#objects.length) {
      const object = this.#objects[this.#hidden++];
      if (!hasOwn(object, "__proto__")) Reflect.defineProperty(object, "__proto__", HIDDEN_PROTOTYPE);
    }
  }

  end() {
    this.#hasEnded = true;
    while (this.#hidden > 0) {
      const object = this.#objects[--this.#hidden];
      if (!propertyIsEnumerable.call(object, "__proto__")) Reflect.deleteProperty(object, "__proto__");
    }
  }
}

/** The intact content of one built-in object. */
class Baseline {
  /** @param {any} object */
  constructor(object) {
    this.object = object;
    this.prototype = getPrototypeOf(object);
    this.descriptors = Object.getOwnPropertyDescriptors(object);
    for (const descriptor of Object.values(this.descriptors)) Object.setPrototypeOf(descriptor, null); // must not inherit a polluted `get`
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
      if (value === values[i] || isPolyfill(object, keys[i])) continue;
      Reflect.defineProperty(object, keys[i], descriptors[keys[i]]);
      damaged = keys[i];
    }
    for (const key of keysOf(object)) {
      if (hasOwn(descriptors, key) || isPolyfill(object, key)) continue;
      Reflect.deleteProperty(object, key);
      damaged = key;
    }
    return damaged === undefined ? undefined : `${paths.get(object)}.${damaged}`;
  }
}

/** @param {unknown} value */
const isNewFunction = (value) => typeof value === "function" && !paths.has(value);

/** Only the program can define an accessor, or supply a function that is not built in. @param {object} object @param {string} key */
function isPolyfill(object, key) {
  const descriptor = getOwnPropertyDescriptor(object, key);
  return descriptor && (!hasOwn(descriptor, "value") || isNewFunction(descriptor.value));
}

/** Reports whether JSON may contain a key that leads from a primitive to a built-in object. @param {string} json */
export const mayNameBuiltin = (json) => INHERITED.test(json);

/** Accepts the built-in objects as the program has set them up. */
export function recordBuiltins() {
  const types = [Object, Array, Function, String, Number, Boolean];
  paths = new Map(types.map((type) => [type, type.name]));
  for (const type of types) paths.set(type.prototype, `${type.name}.prototype`);
  for (const [object, path] of [...paths]) {
    for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(object))) {
      if (isNewFunction(value)) paths.set(value, `${path}.${key}`);
    }
  }
  baselines = [...paths.keys()].map((object) => new Baseline(object));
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
    suspect.#revert();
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
    if (!isSettled) this.#revert();
    if (this.#error) throw this.#error;
  }

  #revert() {
    let damaged;
    for (const baseline of baselines) damaged = baseline.revert() ?? damaged;
    if (!damaged) return;
    this.#error ??= new TypeError(`a write through ${this.#path?.() ?? "state"} went to the built-in ${damaged}, and was undone; ` +
      "check keys that clients choose with Object.hasOwn");
  }
}
