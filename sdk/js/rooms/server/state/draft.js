import { createDraft, current, isDraft } from "immer";
import { checkJSON, isContainer } from "../../shared/json.js";
import { Detachment } from "./detachment.js";
import { Guard, guardOf } from "./guard.js";
import { Loans } from "./loans.js";
/** @import { BuiltinWatch } from "./prototype-pollution.js" */

/**
 * A read of a borrowed object scans it for objects that were attached since. To keep loops linear, scans have a budget in values: each
 * object starts with SCAN_BUDGET and FREE_SCANS whole scans, and each read adds SCAN_PER_READ. Beyond the budget, only the fields of an
 * object with at most MAX_FIELDS are checked.
 */
const SCAN_BUDGET = 2000, FREE_SCANS = 4, SCAN_PER_READ = 2, MAX_FIELDS = 32;

/** Freezes an object or array. It first deletes undefined properties, which would be gone after the next load. @param {any} container */
function settle(container) {
  if (!Array.isArray(container)) {
    for (const key of Object.keys(container)) if (container[key] === undefined) Reflect.deleteProperty(container, key);
  }
  Object.freeze(container);
}

/**
 * Freezes the parts of a state that are new since `before`, and returns the state. It throws unless the state is a JSON object or array.
 * @param {unknown} state @param {object} [before] @returns {object}
 */
export function seal(state, before) {
  if (typeof state !== "object" || state === null) throw new TypeError(`the state must be an object or an array, got ${state === null ? null : typeof state}`);
  return checkJSON(state, "state", before, settle);
}

/** One function's writable state. Immer drafts the parts that the room already had, and Loans covers the objects that the function adds. */
export class Draft {
  hasAssignedObjects = false;
  #before;
  /** Wraps the state, so that a function can also replace it. */
  #root;
  /** The guards by their targets. @type {Map<object, Guard>} */
  #guards = new Map();
  /** @type {Map<object, { size: number, budget: number, isWide?: boolean }> | undefined} */
  #scans;

  /** @param {object} before @param {BuiltinWatch} builtins */
  constructor(before, builtins) {
    this.builtins = builtins;
    /** @type {Loans} */
    this.loans = new Loans((object) => this.#classify(object));
    this.#before = before;
    this.#root = new Guard(this, createDraft({ state: before }));
  }

  /** @type {object} */
  get state() {
    return this.#root.get(undefined, "state");
  }

  set state(state) {
    this.#root.set(undefined, "state", state);
  }

  /** Returns what the function gets when it reads an object. @param {object} value @param {Guard} parent @param {string} key */
  expose(value, parent, key) {
    const target = this.unwrap(value), known = this.#guards.get(target);
    if (known) return known.proxy;
    if (isDraft(target) && !guardOf(target)) return this.#guard(target, parent, key);
    if (!isContainer(target)) return target;

    const path = () => parent.pathTo(key), object = this.#borrow(target, path);
    if (parent === this.#root) return this.#guard(object, parent, key); // the state itself is always a proxy
    this.builtins.arm(path);
    return object;
  }

  /** Borrows an object that the function may write to without reading it back. @param {object} value @param {() => string} path */
  hold(value, path) {
    this.loans.borrow(value, path, true);
    this.builtins.arm(path);
  }

  /** Returns the one representation that a value has inside the draft. @param {unknown} value @returns {any} */
  unwrap(value) {
    const guard = guardOf(value);
    return guard?.draft === this ? guard.target : this.loans.resolve(value);
  }

  /**
   * Returns the frozen state, which is the same object if nothing has changed. It throws if JSON cannot hold the state.
   * The draft stays usable, because a timer that has kept a part of it would otherwise throw, and end the process.
   * @param {(topic: string, warning: string) => void} warn
   */
  finish(warn) {
    if (this.hasAssignedObjects) this.#detach(warn);
    try {
      return seal(current(this.#root.target).state, this.#before);
    } catch (error) {
      if (error instanceof RangeError) checkJSON(this.#root.target.state, "state"); // it names the cycle that has overflowed the stack
      throw error;
    }
  }

  /** Returns the paths of the frozen objects that the function has added. Call it only after the function has failed. */
  findFrozen() {
    return this.#detach(() => {}).frozenPaths;
  }

  /** Undoes the function's writes to objects outside the room. */
  close() {
    this.loans.end();
    this.#scans = undefined;
  }

  /** @param {object} target @param {() => string} path */
  #borrow(target, path) {
    this.#scans ??= new Map();
    const last = this.#scans.get(target);
    if (last) last.budget += SCAN_PER_READ;
    if (last && last.budget < last.size) {
      last.isWide ||= Array.isArray(target) || Object.keys(target).length > MAX_FIELDS;
      if (!last.isWide) this.loans.borrowNewFields(target, path);
      return target;
    }

    const { object, size } = this.loans.borrow(target, path, false);
    this.#scans.set(object, { size, budget: last ? last.budget - size : SCAN_BUDGET + FREE_SCANS * size });
    return object;
  }

  /** @param {(topic: string, warning: string) => void} warn */
  #detach(warn) {
    const detachment = new Detachment(warn, {
      unwrap: (value) => this.unwrap(value),
      hasAwaited: this.loans.hasAwaited,
      contentOf: (object) => this.loans.contentOf(object),
      touchedKeysOf: (object) => isDraft(object) && !guardOf(object) ? this.#guards.get(object)?.touched ?? [] : undefined,
    });
    this.#root.target.state = detachment.detach(this.#root.target.state);
    return detachment;
  }

  /** @param {object} object */
  #classify(object) {
    const guard = guardOf(object);
    if (guard) return guard.draft === this ? "own draft" : "other draft";
    return isDraft(object) ? "own draft" : "plain";
  }

  /** @param {object} target @param {Guard} parent @param {string} key */
  #guard(target, parent, key) {
    const guard = new Guard(this, target, parent, key);
    this.#guards.set(target, guard);
    return guard.proxy;
  }
}
