// An object that a function puts into its state may be a module's constant. It must keep its identity while the function runs, so that
// `list.push(p); list[0] === p` holds. The function therefore borrows the object itself, and its content is restored afterwards.

import { isContainer } from "../shared/json.js";

/**
 * @typedef {object} Loan
 * @property {any} original a shallow copy from before the loan
 * @property {Loans[]} borrowers has several only if a function got the object itself while another was waiting, as from `??=`
 */

/** The open loans of all rooms. @type {WeakMap<object, Loan>} */
const open = new WeakMap();

export const FORBIDDEN_KEY = 'cannot have the key "__proto__"; reject that key in the schema, or add a prefix to keys that clients choose';

/** Hides the prototype of a borrowed object from a client's key. @type {PropertyDescriptor} */
const HIDDEN_PROTOTYPE = {
  configurable: true,
  get() {},
  set() {
    throw new TypeError(`an object in the state ${FORBIDDEN_KEY}`);
  },
};

/** @param {any} object @returns {any} */
export function shallowCopy(object) {
  if (Array.isArray(object)) return object.slice();
  return Object.getPrototypeOf(object) ? { ...object } : Object.assign(Object.create(null), object);
}

/** @param {any} a @param {any} b */
export function isShallowEqual(a, b) {
  if (Array.isArray(a) && a.length !== b.length) return false;
  const keys = Object.keys(a), others = Object.keys(b);
  return keys.length === others.length && keys.every((key, i) => key === others[i] && Object.is(a[key], b[key]));
}

/** Returns an object's content without the writes of the function that has borrowed it. @param {object} object */
export const originalOf = (object) => open.get(object)?.original ?? object;

/** The objects that one function has borrowed. While it awaits, other functions get stand-ins for them. */
export class Loans {
  /** @type {object[]} */
  #borrowed = [];
  /** @type {Map<unknown, object>} */
  #standIns = new Map();
  /** The objects that another running function can write to as well, with the path that made it so. @type {[object, string][]} */
  #contested = [];
  /** The path of a contested object that was changed. @type {string | undefined} */
  #conflict;
  #isOver = false;
  #classify;

  /** @param {(object: object) => "plain" | "own draft" | "other draft"} classify */
  constructor(classify) {
    this.#classify = classify;
  }

  /** Returns the object that takes a value's place in this function. @param {unknown} value */
  resolve(value) {
    return this.#standIns.get(value) ?? value;
  }

  /** Returns an object's content as this function sees it. @param {object} object */
  contentOf(object) {
    return open.get(object)?.borrowers.includes(this) ? object : originalOf(object);
  }

  /**
   * Borrows an object and everything in it. Returns the object or its stand-in, and the number of values in it. Call it at every use,
   * because the function may have added more objects to it.
   * @param {object} root
   * @param {() => string} [heldAt] returns the path, if the function already holds the object, so that no stand-in can replace it
   */
  borrow(root, heldAt) {
    const seen = new Set();
    let size = 0;

    /** @param {any} value */
    const visit = (value) => {
      size++;
      if (!isContainer(value) || this.#classify(value) === "own draft") return value;
      let object = this.#take(value, heldAt);
      if (seen.has(object)) return object;
      seen.add(object);

      for (const key of Array.isArray(object) ? object.keys() : Object.keys(object)) {
        const part = object[key], replacement = visit(part);
        if (Object.is(replacement, part)) continue;
        if (Object.isFrozen(object)) object = this.#substitute(value);
        object[key] = replacement;
      }
      return object;
    };
    return { object: visit(root), size };
  }

  /** Throws if a contested object was changed, since nobody can tell by which room. */
  checkConflicts() {
    this.#noteConflict();
    if (this.#conflict) throw conflictError(this.#conflict);
  }

  /** Restores the borrowed objects. Code that outlives its function gets only stand-ins from now on. */
  restore() {
    const wasOver = this.#isOver;
    this.#isOver = true;
    for (const object of this.#borrowed) {
      const rivals = this.#rivalsFor(object);
      if (wasOver && rivals.length) continue;
      for (const rival of rivals) rival.#noteConflict();
      if (isChanged(object)) reset(object, originalOf(object));
    }
  }

  /** Restores the borrowed objects, and lets other functions borrow them. */
  end() {
    this.restore();
    for (const object of this.#borrowed.splice(0)) {
      const { borrowers } = /** @type {Loan} */ (open.get(object));
      borrowers.splice(borrowers.indexOf(this), 1);
      if (borrowers.length) continue;
      open.delete(object);
      if (Object.getOwnPropertyDescriptor(object, "__proto__")?.get === HIDDEN_PROTOTYPE.get) Reflect.deleteProperty(object, "__proto__");
    }
  }

  #noteConflict() {
    this.#conflict ??= this.#contested.find(([object]) => isChanged(object))?.[1];
  }

  /** Returns the running functions that have borrowed an object. @param {object} object */
  #rivalsFor(object) {
    return open.get(object)?.borrowers.filter((borrower) => !borrower.#isOver) ?? [];
  }

  /** @param {object} object @param {() => string} [heldAt] @returns {any} */
  #take(object, heldAt) {
    const standIn = this.#standIns.get(object), loan = open.get(object);
    if (standIn) return standIn;
    if (this.#isOver || this.#classify(object) === "other draft") return this.#substitute(object);
    if (loan?.borrowers.includes(this) || Object.isFrozen(object)) return object;
    if (loan && !heldAt) return this.#substitute(object);

    if (loan && heldAt) this.#share(object, loan, heldAt());
    else open.set(object, { borrowers: [this], original: shallowCopy(object) });
    this.#borrowed.push(object);
    return hidePrototype(object);
  }

  /** @param {object} object @param {Loan} loan @param {string} path */
  #share(object, loan, path) {
    if (isChanged(object)) throw conflictError(path);
    for (const rival of this.#rivalsFor(object)) {
      rival.#contested.push([object, path]);
      this.#contested.push([object, path]);
    }
    loan.borrowers.push(this);
  }

  /** @param {object} object @returns {any} */
  #substitute(object) {
    const standIn = hidePrototype(shallowCopy(originalOf(object)));
    this.#standIns.set(object, standIn).set(standIn, standIn);
    return standIn;
  }
}

/** @param {string} path */
const conflictError = (path) => new Error(`${path} is an object that two rooms use at the same time, and one changed it; assign copy(value) instead`);

/** @param {object} object */
const isChanged = (object) => !isShallowEqual(object, originalOf(object));

/** @param {object} object */
function hidePrototype(object) {
  if (!Object.hasOwn(object, "__proto__")) Reflect.defineProperty(object, "__proto__", HIDDEN_PROTOTYPE);
  return object;
}

/** Gives an object its original content, including the order of its keys. @param {any} object @param {any} original */
function reset(object, original) {
  const keys = Object.keys(original), present = Object.keys(object), firstChange = present.findIndex((key, i) => key !== keys[i]);
  if (firstChange >= 0) for (const key of present.slice(firstChange)) Reflect.deleteProperty(object, key);
  for (const key of keys) {
    if (!Object.is(object[key], original[key]) || !Object.hasOwn(object, key)) Reflect.set(object, key, original[key]);
  }
  if (Array.isArray(object)) Reflect.set(object, "length", original.length);
}
