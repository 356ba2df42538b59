import { createDraft, current, isDraft } from "immer";
import { checkJSON, isContainer } from "../shared/json.js";
import { Detachment } from "./detachment.js";
import { Guard, guardOf } from "./guard.js";
import { Loans } from "./loans.js";
/** @import { BuiltinWatch } from "./builtins.js" */

/**
 * Every read of a borrowed object scans it. Once the scans of one object have visited MAX_SCANNED values, it gets a proxy instead, so that
 * filling a new list takes linear time. The first FREE_SCAN values of a scan do not count, so small objects always keep their identity.
 */
const MAX_SCANNED = 100_000, FREE_SCAN = 64;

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
  #loans = new Loans((object) => this.#classify(object));
  /** The cost of each borrowed object's scans so far. @type {Map<object, number> | undefined} */
  #scanned;

  /** @param {object} before @param {BuiltinWatch} builtins */
  constructor(before, builtins) {
    this.builtins = builtins;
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

  /**
   * Returns what the function gets when it reads an object.
   * @param {object} value @param {Guard} parent @param {string} key @param {() => string} [heldAt] as for `Loans.borrow`
   */
  expose(value, parent, key, heldAt) {
    const target = this.unwrap(value), known = this.#guards.get(target);
    if (known) return known.proxy;
    if (isDraft(target) && !guardOf(target)) return this.#guard(target, parent, key);
    if (!isContainer(target)) return target;

    this.#scanned ??= new Map();
    const { object, size } = this.#loans.borrow(target, heldAt);
    const scanned = (this.#scanned.get(object) ?? 0) + Math.max(size - FREE_SCAN, 0);
    if (parent === this.#root || scanned > MAX_SCANNED) return this.#guard(object, parent, key);
    if (scanned) this.#scanned.set(object, scanned);
    this.builtins.arm(() => parent.pathTo(key));
    return object;
  }

  /** Returns the one representation that a value has inside the draft. @param {unknown} value @returns {any} */
  unwrap(value) {
    const guard = guardOf(value);
    return guard?.draft === this ? guard.target : this.#loans.resolve(value);
  }

  /**
   * Returns the frozen state, which is the same object if nothing has changed. It throws if JSON cannot hold the state.
   * The draft stays usable, because a timer that has kept a part of it would otherwise throw, and end the process.
   * @param {(topic: string, warning: string) => void} warn
   */
  finish(warn) {
    this.#loans.checkConflicts();
    if (this.hasAssignedObjects) this.#detach(warn);
    try {
      return seal(current(this.#root.target).state, this.#before);
    } catch (error) {
      if (error instanceof RangeError) checkJSON(this.#root.target.state, "state"); // it names the cycle that has overflowed the stack
      throw error;
    }
  }

  /** Returns the path of a frozen object that the function has added, if any. Call it only after the function has failed. */
  findFrozen() {
    return this.#detach(() => {}).frozenPath;
  }

  /**
   * Undoes the function's writes to objects outside the room.
   * @param {PromiseLike<unknown>} [running] a function that has timed out. It keeps its loans, and its later writes are undone when it ends
   */
  close(running) {
    const end = () => this.#loans.end();
    if (!running) return end();
    this.#loans.restore();
    running.then(end, end);
  }

  /** @param {(topic: string, warning: string) => void} warn */
  #detach(warn) {
    const detachment = new Detachment(warn, {
      unwrap: (value) => this.unwrap(value),
      contentOf: (object) => this.#loans.contentOf(object),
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
