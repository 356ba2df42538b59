// An object that a function puts into its state may be a module's constant. It must keep its identity while the function runs, so that
// `list.push(p); list[0] === p` holds. The function therefore borrows the object itself, and its content is restored afterwards.
//
// While a function awaits, another room's may borrow the same object. If it is unchanged, they share it, and a write that cannot be
// attributed fails both. If it is changed, the second function gets a stand-in, which is a copy of the original.

import { isContainer } from "../../shared/json.js";
import { forEachObject, isShallowEqual, reset, shallowCopy } from "./shallow.js";

/** @typedef {{ original: object, borrowers: Loans[], path: () => string }} Loan */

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

/** Returns an object's content without the writes of the function that has borrowed it. @param {object} object */
export const originalOf = (object) => open.get(object)?.original ?? object;

/** The objects that one function has borrowed. */
export class Loans {
  /** Until the function has awaited, no other code has run, so every change is its own. */
  hasAwaited = false;
  isOver = false;
  /** Maps each borrowed object to its original content. @type {Map<object, object>} */
  #borrowed = new Map();
  /** Maps an object to its stand-in, and a stand-in to itself. @type {Map<unknown, object>} */
  #standIns = new Map();
  /** The path of a shared object that was changed. @type {string | undefined} */
  #conflict;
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
    return this.#borrowed.has(object) ? object : originalOf(object);
  }

  /**
   * Borrows an object and everything in it. Returns the object or its stand-in, and the number of values in it.
   * @param {object} root @param {() => string} path
   * @param {boolean} isHeld whether the function uses the object itself in any case, so that a stand-in would not help
   */
  borrow(root, path, isHeld) {
    const seen = new Set();
    let size = 0;

    /** @param {any} value @param {boolean} isInStandIn */
    const visit = (value, isInStandIn) => {
      const kind = this.#borrowed.has(value) ? "plain" : this.#classify(value);
      if (kind === "own draft" || !isContainer(value)) return value;
      /** @type {any} */
      let object = this.#standIns.get(value) ?? value;
      if (!this.#owns(value)) {
        const isTaken = open.has(value) && (isInStandIn || hasChanges(value));
        if (isTaken && isHeld && !this.isOver) throw conflictError(path());
        object = isTaken || this.isOver || kind === "other draft" ? this.#substitute(value) : this.#take(value, path);
      }
      if (seen.has(object)) return object;
      seen.add(object);
      size += (Array.isArray(object) ? object : Object.keys(object)).length;

      forEachObject(object, (part, key) => {
        const replacement = visit(part, object !== value);
        if (replacement === part) return;
        if (Object.isFrozen(object)) object = this.#substitute(value);
        object[key] = replacement;
      });
      return object;
    };
    return { object: visit(root, false), size };
  }

  /** Borrows what was attached directly to a borrowed object. @param {object} object @param {() => string} path */
  borrowNewFields(object, path) {
    forEachObject(object, (part, key) => {
      if (!this.#owns(part) && !Object.isFrozen(part)) Reflect.set(object, key, this.borrow(part, path, false).object);
    });
  }

  /** Throws if a shared object was changed, and nobody can tell by which room. @param {boolean} hasAwaited */
  check(hasAwaited) {
    this.hasAwaited = hasAwaited;
    for (const [object, original] of this.hasAwaited ? this.#borrowed : []) {
      const loan = open.get(object);
      if (!loan || loan.borrowers.length === 1 || isShallowEqual(object, original)) continue;
      for (const borrower of loan.borrowers) borrower.#conflict ??= loan.path();
    }
    if (this.#conflict) throw conflictError(this.#conflict);
  }

  /** Restores the borrowed objects. Code that outlives its function gets only stand-ins from now on. */
  end() {
    this.isOver = true;
    for (const [object, original] of this.#borrowed) {
      reset(object, original);
      const borrowers = open.get(object)?.borrowers ?? [];
      borrowers.splice(borrowers.indexOf(this), 1);
      if (borrowers.length) continue;
      open.delete(object);
      if (!Object.hasOwn(original, "__proto__")) Reflect.deleteProperty(object, "__proto__");
    }
  }

  /** Undoes the writes of a function that kept running after `end`, except to objects that another function has borrowed since. */
  restoreAgain() {
    for (const [object, original] of this.#borrowed) if (!open.has(object)) reset(object, original);
  }

  /** @param {object} object */
  #owns(object) {
    return this.#standIns.has(object) || !this.isOver && this.#borrowed.has(object);
  }

  /** @param {object} object @param {() => string} path */
  #take(object, path) {
    if (Object.isFrozen(object)) return object;
    /** @type {Loan} */
    const loan = open.get(object) ?? { original: shallowCopy(object), borrowers: [], path };
    loan.borrowers.push(this);
    open.set(object, loan);
    this.#borrowed.set(object, loan.original);
    return hidePrototype(object);
  }

  /** @param {object} object */
  #substitute(object) {
    const standIn = hidePrototype(shallowCopy(originalOf(object)));
    this.#standIns.set(object, standIn).set(standIn, standIn);
    return standIn;
  }
}

/** @param {string} path */
const conflictError = (path) => new Error(`${path} is an object that two rooms use at the same time, and one changed it; assign copy(value) instead`);

/** Reports whether a borrowed object or anything in it differs from its original. @param {object} root */
function hasChanges(root) {
  const objects = new Set([root]);
  for (const object of objects) {
    if (!isShallowEqual(object, originalOf(object))) return true;
    forEachObject(object, (part) => open.has(part) && objects.add(part));
  }
  return false;
}

/** @param {object} object */
function hidePrototype(object) {
  if (!Object.hasOwn(object, "__proto__")) Reflect.defineProperty(object, "__proto__", HIDDEN_PROTOTYPE);
  return object;
}
