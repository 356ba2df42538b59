import { inspect } from "node:util";
import { step } from "../../shared/json.js";
import { fasterMethodsOf } from "./array-methods.js";
import { isName, namedKeyError } from "./named-keys.js";
import { FORBIDDEN_KEY } from "./prototype-pollution.js";
import { forEachObject, isShallowEqual, shallowCopy } from "./shallow.js";
/** @import { Draft } from "./draft.js" */
/** @import { Place } from "./seal.js" */

const NODE = Symbol("node");
/** Stands for a deleted property in a node's overlay. */
export const DELETED = Symbol("deleted");

/** `console.log` bypasses a proxy's traps, but finds this function on its target. @this {object} */
function show() {
  return shallowCopy(this);
}

// The snapshot cannot be a proxy's target, because a frozen target forbids the traps to report changes.
class ArrayTarget extends Array {}
class RecordTarget {}
for (const { prototype } of [ArrayTarget, RecordTarget]) Object.defineProperty(prototype, inspect.custom, { value: show });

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
  /**
   * Spares a copy while `content` is `base`. It has the nodes of the parts that were read, and a record's writes, but never undefined.
   * @type {Map<PropertyKey, unknown> | undefined}
   */
  overlay;
  #overlayHasWrites = false;
  /** Whether the function has frozen or sealed the proxy. Its target then has the properties, and enforces that. */
  isLocked = false;
  /** Whether items may have moved to other indexes without getting nodes. */
  hasShifted = false;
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
    this.proxy = new Proxy(Array.isArray(base) ? new ArrayTarget() : new RecordTarget(), this);
  }

  /** Whether the function has changed this level, as opposed to a part of it. */
  get isWritten() {
    if (this.#wholeContent() === this.base) return false;
    const content = shallowCopy(this.content);
    forEachObject(content, (slot, key) => {
      if (slot instanceof DraftNode) content[key] = slot.base;
    });
    return !isShallowEqual(content, this.base);
  }

  /** Returns the content, which is no longer `base`. */
  ownContent() {
    if (this.content !== this.base) return this.content;
    this.content = shallowCopy(this.base);
    for (const [key, slot] of this.overlay ?? []) {
      if (slot === DELETED) delete this.content[key];
      else this.content[key] = slot;
    }
    this.overlay = undefined;
    return this.content;
  }

  /** Like `ownContent`, for a write. */
  writableContent() {
    this.#checkWrite();
    return this.ownContent();
  }

  /** Returns what the function gets for a value of the content, and keeps a new node in its slot. @param {unknown} slot @param {string | number} key */
  read(slot, key) {
    if (typeof slot !== "object" || !slot || slot instanceof DraftNode || slot instanceof Added) return this.release(slot, key);
    const node = this.#nodeFor(slot, key);
    if (this.content === this.base) (this.overlay ??= new Map()).set(key, node);
    else this.content[key] = node;
    return node.proxy;
  }

  /** Like `read`, for a value that has left the content. @param {unknown} slot @param {string | number} key @returns {any} */
  release(slot, key) {
    if (typeof slot !== "object" || !slot) return slot;
    if (slot instanceof DraftNode) return slot.proxy;
    if (!(slot instanceof Added)) return this.#nodeFor(slot, key).proxy;
    this.draft.exposeAdded(this.#pathTo(key));
    return slot.object;
  }

  /** Returns what the content holds for an assigned value. @param {unknown} value @param {string | number} key */
  accept(value, key) {
    const wasMissing = key === this.#missing;
    if (wasMissing) this.#missing = undefined;
    if (typeof value !== "object" || !value) return value;

    const node = nodeOf(value), replaced = this.overlay?.get(key) ?? this.content[key];
    if (node?.draft === this.draft) return node;
    const path = this.#pathTo(key), object = this.draft.add(value, path, replaced instanceof Added ? replaced.object : undefined);
    if (wasMissing) this.draft.exposeAdded(path); // `(state.hand ??= []).push(card)` reads the object through the assignment
    return new Added(object);
  }

  /** @param {object} target @param {string | symbol} key */
  get(target, key) {
    if (key === NODE) return this;
    if (key === "__proto__") return undefined;
    if (this.isLocked && Object.hasOwn(target, key)) return Reflect.get(target, key);
    const overlaid = this.#overlaid(key), value = overlaid === undefined ? Reflect.get(this.content, key, this.proxy) : overlaid;
    if (typeof value === "function") {
      if (typeof key === "string") this.draft.builtins.arm(this.#pathTo(key));
      return fasterMethods.get(value) ?? value;
    }
    if (typeof key === "symbol") return value;
    if (value === undefined || value === null) this.#missing = key;
    return typeof value === "object" && (overlaid || Object.hasOwn(this.content, key)) ? this.read(value, key) : value;
  }

  /** @param {any} target @param {string | symbol} key @param {unknown} value */
  set(target, key, value) {
    if (key === "__proto__") throw new TypeError(`${this.path()} ${FORBIDDEN_KEY}`);
    if (Array.isArray(target) && isName(key)) throw namedKeyError(this.path(), key);
    if (this.isLocked) target[key] = value;
    this.#checkWrite();
    const slot = typeof key === "symbol" ? value : this.accept(value, key);
    if (!this.#writeToOverlay(key, slot)) this.ownContent()[key] = slot;
    return true;
  }

  /** @param {unknown} _ @param {string | symbol} key */
  has(_, key) {
    return key !== "__proto__" && (this.#overlaid(key) !== undefined || key in this.content);
  }

  /** @param {any} target @param {string | symbol} key */
  deleteProperty(target, key) {
    if (this.isLocked) delete target[key];
    this.#checkWrite();
    return this.#writeToOverlay(key, DELETED) || Reflect.deleteProperty(this.ownContent(), key);
  }

  ownKeys() {
    return Reflect.ownKeys(this.#wholeContent());
  }

  /** `Object.keys` calls this for each key, so an untouched part is reported as it is, frozen. @param {object} target @param {string | symbol} key */
  getOwnPropertyDescriptor(target, key) {
    if (this.isLocked) return Reflect.getOwnPropertyDescriptor(target, key);
    const overlaid = this.#overlaid(key);
    if (overlaid === undefined && !Object.hasOwn(this.content, key)) return undefined;
    const slot = overlaid === undefined ? this.content[key] : overlaid, isLength = key === "length" && Array.isArray(target);
    const value = slot instanceof DraftNode || slot instanceof Added ? this.release(slot, String(key)) : slot;
    return { value, writable: true, enumerable: !isLength, configurable: !isLength };
  }

  getPrototypeOf() {
    return Reflect.getPrototypeOf(this.base);
  }

  /** Allows only what `Object.freeze` and `Object.seal` do. @param {object} target @param {string | symbol} key @param {PropertyDescriptor} descriptor */
  defineProperty(target, key, descriptor) {
    return this.isLocked && !("value" in descriptor || descriptor.get || descriptor.set) && Reflect.defineProperty(target, key, descriptor);
  }

  setPrototypeOf() {
    return false;
  }

  /** Libraries such as Immer freeze their results, which may contain parts of the state. @param {any} target */
  preventExtensions(target) {
    if (this.isLocked) return true;
    for (const key of this.ownKeys()) target[key] = this.get(target, key);
    Object.setPrototypeOf(target, this.getPrototypeOf());
    this.isLocked = true;
    return Reflect.preventExtensions(target);
  }

  /** The path at which the function first read this part. @returns {string} */
  path() {
    return this.#parent ? this.#parent.#pathTo(this.#key)() : "";
  }

  #checkWrite() {
    if (this.draft.hasEnded) this.draft.onLateWrite(this.path());
  }

  /** Returns the content with all writes. */
  #wholeContent() {
    return this.#overlayHasWrites ? this.ownContent() : this.content;
  }

  /** Returns a key's value in the overlay, or undefined if `content` has the answer. @param {string | symbol} key */
  #overlaid(key) {
    const slot = this.overlay?.get(key);
    if (slot !== DELETED) return slot;
    this.ownContent(); // the key may be inherited, or return in another position
    return undefined;
  }

  /** Reports whether the overlay could take the write. @param {string | symbol} key @param {unknown} slot */
  #writeToOverlay(key, slot) {
    this.#overlaid(key);
    if (this.content !== this.base || Array.isArray(this.base) || typeof key === "symbol" || slot === undefined) return false;
    (this.overlay ??= new Map()).set(key, slot);
    return this.#overlayHasWrites = true;
  }

  /** An object that is in several places gets one node, so that they compare as equal. @param {object} base @param {string | number} key */
  #nodeFor(base, key) {
    const { draft } = this;
    if (!draft.aliased?.has(base)) return new DraftNode(draft, base, this, key);
    draft.aliasedNodes ??= new Map();
    const node = draft.aliasedNodes.get(base) ?? new DraftNode(draft, base, this, key);
    draft.aliasedNodes.set(base, node);
    return node;
  }

  /** Only errors need a path, so it is computed on demand. @param {string | number} key */
  #pathTo(key) {
    return () => this.#parent ? this.path() + step(Array.isArray(this.base) && /^\d+$/.test(String(key)) ? Number(key) : key) : String(key);
  }
}

const fasterMethods = fasterMethodsOf(nodeOf, (slot) => slot instanceof Added ? slot.object : slot);
