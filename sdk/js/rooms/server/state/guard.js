import { inspect } from "node:util";
import { isDraft } from "immer";
import { step } from "../../shared/json.js";
import { FORBIDDEN_KEY } from "./loans.js";
import { shallowCopy } from "./shallow.js";
/** @import { Draft } from "./draft.js" */

const GUARD = Symbol("guard");
const SEARCHES = new Set(["indexOf", "lastIndexOf", "includes"]);

/** Returns the Guard behind a proxy, or undefined for any other value. @param {any} value @returns {Guard | undefined} */
export const guardOf = (value) => typeof value === "object" ? value?.[GUARD] : undefined;

/** @param {object} container @param {string} key */
export const indexOrKey = (container, key) => Array.isArray(container) && /^\d+$/.test(key) ? Number(key) : key;

/** `console.log` bypasses a proxy's traps, but finds this function on its target. @this {object} */
function show() {
  return shallowCopy(this);
}

/**
 * The proxy through which a function uses one object or array of its state. It hides `__proto__`, and passes each object that is read or
 * assigned through the Draft.
 * @implements {ProxyHandler<any>}
 */
export class Guard {
  /** The keys at which an object was read or assigned. All other objects are unchanged. @type {Set<string> | undefined} */
  touched;
  #parent;
  #key;
  /** The last key at which a read found nothing. @type {string | undefined} */
  #missing;

  /** @param {Draft} draft @param {any} target an Immer draft or a borrowed object @param {Guard} [parent] @param {string} [key] */
  constructor(draft, target, parent, key = "") {
    this.draft = draft;
    this.target = target;
    this.#parent = parent;
    this.#key = key;

    // With the Immer draft as the proxy's target, V8's invariant checks would call more of its traps at every access.
    const blank = /** @type {any} */ (Array.isArray(target) ? [] : {});
    blank[inspect.custom] = show;
    /** @type {any} */
    this.proxy = new Proxy(blank, this);
  }

  /** @param {string} key @returns {string} */
  pathTo(key) {
    return this.#parent ? this.#parent.pathTo(this.#key) + step(indexOrKey(this.target, key)) : key;
  }

  /** @param {unknown} _ @param {string | symbol} key */
  get(_, key) {
    if (typeof key === "symbol") return key === GUARD ? this : this.target[key];
    if (key === "__proto__") return undefined;

    const value = this.target[key];
    if (value === undefined || value === null) this.#missing = key;
    if (typeof value === "function") return this.#method(key, value);
    if (typeof value !== "object" || !value) return value;
    this.#touch(key);
    return this.draft.expose(value, this, key);
  }

  /** @param {unknown} _ @param {string | symbol} key @param {unknown} value */
  set(_, key, value) {
    if (key === "__proto__") throw new TypeError(`${this.#parent?.pathTo(this.#key)} ${FORBIDDEN_KEY}`);
    const wasMissing = key === this.#missing;
    if (wasMissing) this.#missing = undefined;
    if (this.#isReturned) return true;
    this.target[key] = isDraft(this.target) ? this.draft.unwrap(value) : value; // the game can read a borrowed object directly
    if (typeof key === "symbol" || typeof value !== "object" || !value) return true;

    this.#touch(key);
    this.draft.hasAssignedObjects = true;
    // `(state.hand ??= EMPTY).push(card)` writes to the object without reading it back.
    if (wasMissing) this.draft.hold(value, () => this.pathTo(key));
    return true;
  }

  /** @param {unknown} _ @param {string | symbol} key */
  has(_, key) {
    return key !== "__proto__" && key in this.target;
  }

  /** @param {unknown} _ @param {string | symbol} key */
  deleteProperty(_, key) {
    return key === "__proto__" || this.#isReturned || Reflect.deleteProperty(this.target, key);
  }

  ownKeys() {
    return Reflect.ownKeys(this.target);
  }

  /** @param {object} blank @param {string | symbol} key */
  getOwnPropertyDescriptor(blank, key) {
    const descriptor = key === "__proto__" ? undefined : Reflect.getOwnPropertyDescriptor(this.target, key);
    // A proxy may call a property fixed only if it is fixed on the proxy's own target.
    if (descriptor) descriptor.configurable = key !== "length" || !Array.isArray(blank);
    if (descriptor?.writable === false) descriptor.writable = true;
    return descriptor;
  }

  getPrototypeOf() {
    return Reflect.getPrototypeOf(this.target);
  }

  defineProperty() {
    return false;
  }

  setPrototypeOf() {
    return false;
  }

  preventExtensions() {
    return false;
  }

  /** Whether the target was borrowed by a function that has ended, whose late writes must not reach it. */
  get #isReturned() {
    return this.draft.loans.isOver && !isDraft(this.target);
  }

  /** @param {string} key */
  #touch(key) {
    this.touched ??= new Set();
    this.touched.add(key);
  }

  /** @param {string} key @param {Function} method */
  #method(key, method) {
    const { draft, target } = this;
    draft.builtins.arm(() => this.pathTo(key));
    if (!draft.hasAssignedObjects || !SEARCHES.has(key)) return method;

    // An assigned object may be represented by a stand-in or a proxy.
    return (/** @type {unknown} */ wanted, /** @type {unknown[]} */ ...rest) => {
      if (typeof wanted !== "object") return method.call(target, wanted, ...rest);
      return method.call(Array.from(target, (item) => draft.unwrap(item)), draft.unwrap(wanted), ...rest);
    };
  }
}
