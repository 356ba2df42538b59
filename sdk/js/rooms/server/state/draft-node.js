import { inspect } from "node:util";
import { step } from "../../shared/json.js";
import { fasterMethodsOf } from "./array-methods.js";
import { FORBIDDEN_KEY } from "./prototype-pollution.js";
import { shallowCopy } from "./shallow.js";
/** @import { Draft } from "./draft.js" */
/** @import { Place } from "./seal.js" */

const NODE = Symbol("node");

/** `console.log` bypasses a proxy's traps, but finds this function on its target. @this {object} */
function show() {
  return shallowCopy(this);
}

// A frozen target would forbid the traps to report changes, so all proxies share these empty ones.
const ARRAY_TARGET = Object.assign([], { [inspect.custom]: show }), OBJECT_TARGET = { [inspect.custom]: show };

/** Returns the DraftNode behind a proxy, or undefined for any other object. @param {any} object @returns {DraftNode | undefined} */
export function nodeOf(object) {
  const node = object?.[NODE];
  return node?.proxy === object ? node : undefined;
}

/** Marks an object that the function has assigned, as opposed to a part of the snapshot. */
export class Added {
  /** @param {object} object */
  constructor(object) {
    this.object = object;
  }
}

/**
 * The copy-on-write proxy through which a function uses one object or array of a snapshot.
 * @implements {ProxyHandler<any>}
 */
export class DraftNode {
  /** How deep `base` is in its snapshot. @type {number} */
  depth;
  /** Where the Sealer has met the node. @type {Place | undefined} */
  place;
  /** The last key at which a read found nothing. @type {string | undefined} */
  #missing;
  #parent;
  #key;

  /** @param {Draft} draft @param {any} base @param {DraftNode} [parent] @param {string | number} [key] */
  constructor(draft, base, parent, key = "") {
    this.draft = draft;
    this.base = base;
    /** `base`, or a copy in which each object is a DraftNode, an Added or an untouched part of the snapshot. */
    this.content = base;
    this.depth = parent ? parent.depth + 1 : -1;
    this.#parent = parent;
    this.#key = key;
    /** @type {any} */
    this.proxy = new Proxy(Array.isArray(base) ? ARRAY_TARGET : OBJECT_TARGET, this);
  }

  /** Returns the content, which is no longer `base`. */
  ownContent() {
    return this.content === this.base ? this.content = shallowCopy(this.base) : this.content;
  }

  /** Returns what the function gets for a value of the content, and keeps a new node in its slot. @param {unknown} slot @param {string | number} key */
  read(slot, key) {
    if (typeof slot !== "object" || !slot || slot instanceof DraftNode || slot instanceof Added) return this.release(slot, key);
    const node = new DraftNode(this.draft, slot, this, key);
    this.ownContent()[key] = node;
    return node.proxy;
  }

  /** Like `read`, for a value that has left the content. @param {unknown} slot @param {string | number} key @returns {any} */
  release(slot, key) {
    if (typeof slot !== "object" || !slot) return slot;
    if (slot instanceof DraftNode) return slot.proxy;
    if (slot instanceof Added) return this.draft.added.read(slot.object, this.#pathTo(key));
    return new DraftNode(this.draft, slot, this, key).proxy;
  }

  /** Returns what the content holds for an assigned value. @param {unknown} value @param {string | number} key */
  accept(value, key) {
    const wasMissing = key === this.#missing;
    if (wasMissing) this.#missing = undefined;
    if (typeof value !== "object" || !value) return value;

    const node = nodeOf(value), { added } = this.draft, replaced = this.content[key];
    if (node?.draft === this.draft) return node;
    // `(state.hand ??= EMPTY).push(card)` reads the object through the assignment.
    if (wasMissing) added.addAndRead(value, this.#pathTo(key));
    else added.add(value, this.#pathTo(key), replaced instanceof Added ? replaced.object : undefined);
    return new Added(value);
  }

  /** @param {unknown} _ @param {string | symbol} key */
  get(_, key) {
    if (key === NODE) return this;
    if (key === "__proto__") return undefined;
    const value = Reflect.get(this.content, key, this.proxy);
    if (typeof value === "function") {
      if (typeof key === "string") this.draft.builtins.arm(this.#pathTo(key));
      return fasterMethods.get(value) ?? value;
    }
    if (typeof key === "symbol") return value;
    if (value === undefined || value === null) this.#missing = key;
    return typeof value === "object" && Object.hasOwn(this.content, key) ? this.read(value, key) : value;
  }

  /** @param {unknown} _ @param {string | symbol} key @param {unknown} value */
  set(_, key, value) {
    if (key === "__proto__") throw new TypeError(`${this.#path()} ${FORBIDDEN_KEY}`);
    this.ownContent()[key] = typeof key === "symbol" ? value : this.accept(value, key);
    return true;
  }

  /** @param {unknown} _ @param {string | symbol} key */
  has(_, key) {
    return key !== "__proto__" && key in this.content;
  }

  /** @param {unknown} _ @param {string | symbol} key */
  deleteProperty(_, key) {
    return Reflect.deleteProperty(this.ownContent(), key);
  }

  ownKeys() {
    return Reflect.ownKeys(this.content);
  }

  /** `Object.keys` calls this for each key, so an untouched part is reported as it is, frozen. @param {object} target @param {string | symbol} key */
  getOwnPropertyDescriptor(target, key) {
    if (!Object.hasOwn(this.content, key)) return undefined;
    const slot = this.content[key], isLength = key === "length" && target === ARRAY_TARGET;
    const value = slot instanceof DraftNode || slot instanceof Added ? this.release(slot, String(key)) : slot;
    return { value, writable: true, enumerable: !isLength, configurable: !isLength };
  }

  getPrototypeOf() {
    return Reflect.getPrototypeOf(this.base);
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

  /** The path at which the function first read this part. @returns {string} */
  #path() {
    return this.#parent ? this.#parent.#pathTo(this.#key)() : "";
  }

  /** Only errors and warnings need a path, so it is computed on demand. @param {string | number} key */
  #pathTo(key) {
    return () => this.#parent ? this.#path() + step(Array.isArray(this.base) && /^\d+$/.test(String(key)) ? Number(key) : key) : String(key);
  }
}

const fasterMethods = fasterMethodsOf(nodeOf, (slot) => slot instanceof Added ? slot.object : slot);
