import { showPrototype } from "./prototype-pollution.js";
import { forEachObject, isShallowEqual, reset, shallowCopy } from "./shallow.js";
import { Tag } from "./tag.js";
/** @import { AddedObjects } from "./added-objects.js" */
/** @import { Place } from "./seal.js" */

/** @type {readonly AddedObjects[]} */
const NOBODY = [];

/** Returns the record of an object that a function of any room has added to its state. @param {object} object */
export function trackedOf(object) {
  const tracked = Tag.of(object);
  if (tracked?.parkedBy?.isOver) tracked.settle();
  return tracked;
}

/** One level of an object that a function has added to its state, with what it takes to undo functions' writes to it. */
export class TrackedObject {
  /** Whether a second function has used the object, which shows that it is a constant. */
  isConstant = false;
  /** The running functions that have added it. There are several only while some await. */
  holders = NOBODY;
  /** The holders that have read it back from their state, or have written to it. */
  readers = NOBODY;
  /** Where a holder has added it. @type {(() => string) | undefined} */
  path;
  /** A holder that no longer lists it, and so will not release it. @type {AddedObjects | undefined} */
  parkedBy;
  hidesPrototype = false;
  /** Where the Sealer has met it. @type {Place | undefined} */
  place;
  #prototype;
  /** The content that its first function has left in it, if that differs from `original`. @type {any} */
  #finished;

  /** @param {any} object */
  constructor(object) {
    this.object = object;
    /** The content before any function wrote to it. */
    this.original = shallowCopy(object);
    this.#prototype = Object.getPrototypeOf(object);
    Tag.attach(this);
  }

  get isChanged() {
    return !isShallowEqual(this.object, this.original);
  }

  /** Reports whether the object or anything in it is changed. */
  hasDeepChanges() {
    /** @type {Set<TrackedObject>} */
    const all = new Set([this]);
    for (const each of all) {
      if (each.isChanged) return true;
      forEachObject(each.object, (part) => {
        const known = trackedOf(part);
        if (known?.holders.length) all.add(known);
      });
    }
    return false;
  }

  /** Undoes the writes of the first function, but not those that other code has made since. Reports whether there were any. */
  undoFirstUse() {
    const { object, original } = this, finished = this.#finished;
    if (!finished) return false;
    this.#finished = undefined;
    this.isConstant = true;
    reset(object, Array.isArray(object) ? undoInArray(object, finished, original) : undoInRecord(object, finished, original));
    return true;
  }

  /** @param {AddedObjects} holder */
  removeHolder(holder) {
    this.holders = without(this.holders, holder);
    this.readers = without(this.readers, holder);
    this.place = undefined;
    if (!this.holders.length) this.path = undefined;
    if (this.readers.length) return;
    this.showPrototype();
    if (Object.getPrototypeOf(this.object) !== this.#prototype) Reflect.setPrototypeOf(this.object, this.#prototype);
  }

  showPrototype() {
    if (this.hidesPrototype) showPrototype(this.object);
    this.hidesPrototype = false;
  }

  /** Does what the holder that parked it would have done at its end. */
  settle() {
    if (this.parkedBy) this.removeHolder(this.parkedBy);
    this.parkedBy = undefined;
    if (!this.holders.length) this.keepChanges();
  }

  /** Leaves a function's writes in the object, until another function uses it. */
  keepChanges() {
    if (this.isChanged) this.#finished = shallowCopy(this.object);
  }

  restore() {
    reset(this.object, this.original);
  }
}

/** @param {readonly AddedObjects[]} list @param {AddedObjects} holder */
const without = (list, holder) => !list.length || list.length === 1 && list[0] === holder ? NOBODY : list.filter((other) => other !== holder);

/** @param {unknown[]} now @param {unknown[]} finished @param {unknown[]} original */
function undoInArray(now, finished, original) {
  const isAppended = isShallowEqual(now.slice(0, finished.length), finished);
  if (isAppended) return original.concat(now.slice(finished.length));
  return finished.length === original.length ? now.map((item, i) => Object.is(item, finished[i]) ? original[i] : item) : now;
}

/** @param {Record<string, unknown>} now @param {Record<string, unknown>} finished @param {Record<string, unknown>} original */
function undoInRecord(now, finished, original) {
  const content = shallowCopy(original);
  for (const key of Object.keys(finished)) if (!Object.hasOwn(now, key)) delete content[key];
  for (const key of Object.keys(now)) if (!Object.hasOwn(finished, key) || !Object.is(now[key], finished[key])) content[key] = now[key];
  return content;
}
