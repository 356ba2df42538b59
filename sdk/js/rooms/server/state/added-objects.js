// An object that a function adds to its state keeps its identity, so that `list.push(p); p.x = 1` works. It may be new or a module's
// constant, and only a second use tells which. So its content is recorded when it is added. The first function leaves its writes in it,
// and the next one that adds it undoes them. From then on, it is restored whenever a function ends. An object that stays in one room, and
// changes only through variables, never counts as a constant.
//
// While a function awaits, another room's may add the same constant. If it is unchanged, they share it, and a write that cannot be
// attributed fails both. If it is changed, the second function gets a stand-in, which is a copy of the original.

import { isContainer } from "../../shared/json.js";
import { nodeOf } from "./draft-node.js";
import { hidePrototype } from "./prototype-pollution.js";
import { commonPrefix, forEachObject, isShallowEqual, reset, shallowCopy } from "./shallow.js";
import { TrackedObject, trackedOf } from "./tracked-object.js";
/** @import { Draft } from "./draft.js" */

/** @typedef {() => string} Path */

/**
 * No trap sees `p.bag = EMPTY` on an added object, so reading one back rescans them all. To keep loops linear, rescans have a budget in
 * values: SCAN_BUDGET, plus FREE_SCANS for each added value and SCAN_PER_READ for each read. Beyond it, a read scans only the object
 * itself, if that has at most MAX_FIELDS fields.
 */
const SCAN_BUDGET = 2000, FREE_SCANS = 4, SCAN_PER_READ = 2, MAX_FIELDS = 32;
/** Hiding `__proto__` makes an object slow. On later objects, a write through that key is still undone, and fails the function. */
const MAX_HIDDEN = 100;

const REMEDY = "assign copy(value) instead";
const UNDONE = "is or contains an object that an earlier function added to a state and changed. It counts as a constant, so those changes " +
  "were undone; add copy(value) to the state instead";
/** How far from the end of the list a replaced array is looked for. */
const MAX_UNLIST_SEARCH = 64;

/** @param {string} path */
const conflictError = (path) => new Error(`${path} is an object that two rooms use at the same time, and one changed it; ${REMEDY}`);

/** `end` passes the mark on to the object's parts. @param {object} part */
function markAsReadBack(part) {
  const tracked = nodeOf(part) ? undefined : trackedOf(part);
  if (tracked) tracked.wasReadBack = true;
}

/** The objects that one function has added to its state. */
export class AddedObjects {
  isOver = false;
  #draft;
  /** Until the function has awaited, no other code has run, so every change is its own. */
  #hasAwaited = false;
  /** @type {TrackedObject[]} */
  #held = [];
  /** The first this many of `#held` were there when the function last read an added object back. */
  #readCount = 0;
  /** Saves an array for each object that has no other holder. */
  #alone = [this];
  /** The number of values in `#held`. */
  #size = 0;
  #budget = SCAN_BUDGET;
  #hidden = 0;
  /** @type {Map<unknown, object> | undefined} */
  #standIns;
  /** What was in another room's objects when this function got stand-ins for them. @type {{ object: object, content: object, path: Path }[]} */
  #foreign = [];
  /** @type {WeakSet<object> | undefined} */
  #wide;
  /** The path of a shared object that was changed. @type {string | undefined} */
  #conflict;

  /** @param {Draft} draft */
  constructor(draft) {
    this.#draft = draft;
  }

  /** Returns the object that takes a value's place in this function. @param {any} value */
  resolve(value) {
    return this.#standIns?.get(value) ?? value;
  }

  /** Makes `resolve` return `object` for `alias`. @param {object} alias @param {object} object */
  alias(alias, object) {
    (this.#standIns ??= new Map()).set(alias, object);
  }

  /** Reports whether the object's changes are this function's. @param {TrackedObject} tracked */
  owns({ holders, readers }) {
    return (holders === this.#alone || holders.includes(this)) && (!this.#hasAwaited || !readers.length || readers.includes(this));
  }

  /** Returns the record of an object that needs no `add`. @param {object} value */
  find(value) {
    const tracked = trackedOf(this.resolve(value));
    return tracked && !tracked.unlistedBy && this.owns(tracked) ? tracked : undefined;
  }

  /**
   * Tracks an object and everything in it, and returns it or its stand-in.
   * @param {object} object @param {Path} path
   * @param {object} [replaced] the added object that it replaces. `log = [...log, x]` need not look at the old items again
   */
  add(object, path, replaced) {
    const old = Array.isArray(replaced) && !this.#standIns && !this.#hasAwaited ? trackedOf(replaced) : undefined;
    if (old && old.original.length > MAX_FIELDS && !old.isConstant) this.#unlist(old);
    return this.#track(object, path, false, old && Array.isArray(object) ? commonPrefix(object, old.original) : 0);
  }

  /** Adds an object that the function goes on to use as it is, so that a stand-in would not help. @param {object} object @param {Path} path */
  addAndRead(object, path) {
    const tracked = trackedOf(object), isTaken = tracked?.holders.length && !this.owns(tracked) && tracked.hasDeepChanges();
    if (isTaken && !this.isOver && this.resolve(object) === object) throw conflictError(path());
    this.read(object, path);
  }

  /** Returns what the function gets when it reads an added object back. @param {object} value @param {Path} path */
  read(value, path) {
    const object = this.#track(value, path, false);
    if (!isContainer(object)) return object;
    markAsReadBack(object);

    this.#budget += SCAN_PER_READ;
    if (this.#budget >= this.#size || this.#hasAwaited && this.#held.slice(this.#readCount).some((tracked) => !this.owns(tracked))) this.#rescan(path);
    else if (this.#isNarrow(object)) this.#scan(object, path);

    while (this.#readCount < this.#held.length) {
      const tracked = this.#held[this.#readCount++];
      if (tracked.holders.includes(this)) this.#markAsRead(tracked);
    }
    this.#draft.builtins.arm(path);
    return object;
  }

  /** Call it when the function first awaits. */
  suspend() {
    this.#checkForeign();
    for (const tracked of this.#held) {
      if (tracked.isChanged) this.#markAsRead(tracked);
      else if (tracked.holders.length > 1) for (const holder of tracked.holders) holder.#markAsRead(tracked); // each may write through a variable
    }
    this.#hasAwaited = true;
  }

  /** Throws if a shared object was changed, and nobody can tell by which room. */
  check() {
    this.#checkForeign();
    for (const tracked of this.#hasAwaited ? this.#held : []) {
      const suspects = tracked.readers.length ? tracked.readers : tracked.holders;
      if (suspects.length < 2 || !tracked.isChanged) continue;
      for (const suspect of suspects) suspect.#conflict ??= tracked.path?.();
    }
    if (this.#conflict) throw conflictError(this.#conflict);
  }

  /** Restores the constants, or all objects if the function has failed. Code that outlives it gets only stand-ins. @param {boolean} hasSucceeded */
  end(hasSucceeded) {
    this.isOver = true;
    for (const tracked of this.#held) {
      if (!tracked.holders.includes(this)) continue;
      const isOwn = this.owns(tracked);
      if (tracked.wasReadBack) forEachObject(tracked.original, markAsReadBack);
      if (isOwn && hasSucceeded && tracked.isConstant && this.#hasAwaited && tracked.isChanged) {
        this.#draft.warn("await", `${tracked.path?.()} is a shared object that changed during an async function. Other code could see that, ` +
          `and the object is now restored; ${REMEDY}`);
      }
      const { path } = tracked;
      tracked.removeHolder(this);
      if (isOwn && hasSucceeded && !tracked.isConstant) tracked.keepChanges(path);
      else if (isOwn) tracked.restore();
    }
  }

  /** Undoes the writes of a function that keeps running after `end`, once it settles. @param {Promise<unknown>} running */
  timeOut(running) {
    const contents = new Map(this.#held.map((tracked) => [tracked, tracked.pristine])); // a use in between adopts the late writes
    const restore = () => {
      for (const [tracked, content] of contents) if (tracked.isConstantFor(this.#draft.room)) tracked.rewind(content);
    };
    running.then(restore, restore);
  }

  /** @param {any} value @param {Path} path @param {boolean} isInStandIn @param {number} [start] the items before it are tracked @returns {any} */
  #track(value, path, isInStandIn, start = 0) {
    const node = nodeOf(value);
    if (node?.draft === this.#draft) return value;
    let object = this.resolve(value);
    const tracked = trackedOf(object);
    if (tracked?.unlistedBy === this) this.#relist(tracked);
    if (tracked && this.owns(tracked) || !isContainer(object)) return object;

    if (tracked?.holders.includes(this)) tracked.removeHolder(this); // another room has read it since this function awaited
    if (tracked && !this.isOver) tracked.isConstant = tracked.isConstantFor(this.#draft.room);
    const isTaken = tracked?.holders.length ? isInStandIn || tracked.hasDeepChanges() : tracked?.isConstant && tracked.isFrozenWithChanges;
    if (isTaken && !this.#hasAwaited && !this.isOver) this.#foreign.push({ object, content: shallowCopy(object), path });
    if (isTaken || node || this.isOver) {
      object = this.#substitute(value, isTaken ? tracked?.pristine : object, path);
    } else {
      if (tracked && !tracked.holders.length) this.#reuse(tracked, path);
      this.#hold(tracked ?? new TrackedObject(object, this.#draft.room), path);
    }

    return this.#trackParts(value, object, path, start);
  }

  /** @param {object} value @param {any} object `value` or its stand-in @param {Path} path @param {number} start */
  #trackParts(value, object, path, start) {
    const size = forEachObject(object, (part, key) => {
      const replacement = this.#track(part, path, object !== value);
      if (replacement === part) return;
      if (Object.isFrozen(object)) object = this.#substitute(value, object, path);
      object[key] = replacement;
    }, start);
    this.#size += size;
    this.#budget += FREE_SCANS * (size - start);
    return object;
  }

  /** Prepares an object that an earlier function has added. @param {TrackedObject} tracked @param {Path} path */
  #reuse(tracked, path) {
    if (tracked.isConstant && tracked.undo()) this.#draft.warn("undone", `${path()} ${UNDONE}`);
    if (tracked.reuse() || !tracked.isConstant && tracked.wasChangedElsewhere(path)) {
      this.#draft.warn("shared", `${path()} was assigned a shared object that has changed since its last use, so it may carry another room's or user's data; ${REMEDY}`);
    }
  }

  /** @param {TrackedObject} tracked @param {Path} path */
  #hold(tracked, path) {
    tracked.holders = tracked.holders.length ? [...tracked.holders, this] : this.#alone;
    tracked.path ??= path;
    this.#held.push(tracked);
    if (!this.owns(tracked)) this.#markAsRead(tracked);
  }

  /** @param {TrackedObject} tracked */
  #markAsRead(tracked) {
    if (!tracked.hidesPrototype && this.#hidden++ < MAX_HIDDEN) {
      hidePrototype(tracked.object);
      tracked.hidesPrototype = true;
    }
    if (!tracked.readers.includes(this)) tracked.readers = tracked.readers.length ? [...tracked.readers, this] : this.#alone;
  }

  /** Lets a replaced array be collected, since a loop may create thousands. If it is a constant, its next use releases it. @param {TrackedObject} tracked */
  #unlist(tracked) {
    const index = this.#held.indexOf(tracked, -MAX_UNLIST_SEARCH);
    if (index < 0 || tracked.isChanged) return;
    tracked.wasReadBack = true;
    this.#held.splice(index, 1);
    if (index < this.#readCount) this.#readCount--;
    this.#size -= tracked.original.length;
    tracked.unlistedBy = this;
    tracked.showPrototype();
  }

  /** @param {TrackedObject} tracked */
  #relist(tracked) {
    tracked.unlistedBy = undefined;
    this.#held.push(tracked);
  }

  /** @param {object} value @param {object} content @param {Path} path */
  #substitute(value, content, path) {
    const standIn = shallowCopy(content);
    this.alias(value, standIn);
    this.#hold(new TrackedObject(standIn, this.#draft.room), path);
    return standIn;
  }

  /** A function that has not awaited may have written past its stand-in, through a variable. That is undone, and the function fails. */
  #checkForeign() {
    for (const { object, content, path } of this.#foreign.splice(0)) {
      if (isShallowEqual(object, content)) continue;
      reset(object, content);
      this.#conflict ??= path();
    }
  }

  /** @param {Path} path */
  #rescan(path) {
    let size = 0;
    for (const tracked of this.#held) if (this.owns(tracked)) size += this.#scan(tracked.object, path);
    this.#budget -= this.#size = size;
  }

  /** Tracks what was attached to a tracked object, and returns the object's size. @param {object} object @param {Path} path */
  #scan(object, path) {
    return forEachObject(object, (part, key) => {
      const count = this.#held.length, replacement = this.#track(part, path, false);
      if (this.#held.length > count) markAsReadBack(replacement);
      if (replacement !== part) Reflect.set(object, key, replacement);
    });
  }

  /** @param {object} object */
  #isNarrow(object) {
    if (Array.isArray(object) || this.#wide?.has(object)) return false;
    if (Object.keys(object).length <= MAX_FIELDS) return true;
    (this.#wide ??= new WeakSet()).add(object);
    return false;
  }
}
