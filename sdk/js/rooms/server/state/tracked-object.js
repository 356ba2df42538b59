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
  if (tracked?.unlistedBy?.isOver) tracked.endUnlisted();
  return tracked;
}

/** One level of an object that a function has added to its state, with what it takes to undo functions' writes to it. */
export class TrackedObject {
  /** Whether a later use has shown that it is a constant. */
  isConstant = false;
  /** Whether a function has reached it through the state, and not only through a variable. */
  wasReadBack = false;
  /** The running functions that have added it. There are several only while some await. */
  holders = NOBODY;
  /** The holders that may have written to it. */
  readers = NOBODY;
  /** Where a holder has added it. @type {(() => string) | undefined} */
  path;
  /** A holder that no longer lists it, and so will not release it. @type {AddedObjects | undefined} */
  unlistedBy;
  hidesPrototype = false;
  /** Where the Sealer has met it. @type {Place | undefined} */
  place;
  #prototype;
  #room;
  /** The content before and after the writes that its first room has left in it. @type {any} */
  #before;
  /** @type {any} */
  #after;
  /** @type {string | undefined} */
  #changedAt;

  /** @param {any} object @param {symbol} room the first to add it */
  constructor(object, room) {
    this.object = object;
    this.#room = room;
    /** The content when the holders added it. */
    this.original = shallowCopy(object);
    this.#prototype = Object.getPrototypeOf(object);
    Tag.attach(this);
  }

  get isChanged() {
    return !isShallowEqual(this.object, this.original);
  }

  get isFrozenWithChanges() {
    return this.#before !== undefined && Object.isFrozen(this.object);
  }

  /** Reports whether its room has changed it through a variable while it was in another place. @param {() => string} path */
  wasChangedElsewhere(path) {
    return this.#changedAt !== undefined && this.#changedAt !== path();
  }

  /** Reports whether a further use by a room shows that it is a constant. @param {symbol | undefined} room */
  isConstantFor(room) {
    return this.isConstant || this.wasReadBack || room !== this.#room;
  }

  /** The content without any function's writes, but with those that other code has made since. */
  get pristine() {
    const { object } = this;
    if (this.holders.length) return this.#before ?? this.original;
    if (!this.#before) return object;
    return Array.isArray(object) ? undoInArray(object, this.#after, this.#before) : undoInRecord(object, this.#after, this.#before);
  }

  /** Reports whether a function has written to the object or anything in it. */
  hasDeepChanges() {
    /** @type {Set<TrackedObject>} */
    const all = new Set([this]);
    for (const each of all) {
      if (each.#before || each.isChanged) return true;
      forEachObject(each.object, (part) => {
        const known = trackedOf(part);
        if (known?.holders.length) all.add(known);
      });
    }
    return false;
  }

  /** Accepts the current content as the original, and reports whether other code has changed it since the last function. */
  reuse() {
    const isChanged = !isShallowEqual(this.object, this.#after ?? this.original), pristine = this.#before && this.pristine;
    if (!isChanged && !pristine) return false;
    this.original = shallowCopy(this.object);
    this.#before = pristine;
    this.#after = pristine && this.original;
    return isChanged;
  }

  /** Undoes the writes that the first room has left in it, and reports whether there were any. */
  undo() {
    const before = this.#before;
    if (!before) return false;
    reset(this.object, this.pristine);
    this.original = before;
    this.#before = this.#after = undefined;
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

  /** Does what the holder that has unlisted it would have done at its end. */
  endUnlisted() {
    if (this.unlistedBy) this.removeHolder(this.unlistedBy);
    this.unlistedBy = undefined;
    if (!this.holders.length) this.keepChanges();
  }

  /** @param {() => string} [path] where the function has added it */
  keepChanges(path) {
    if (!this.isChanged) return;
    this.#changedAt = this.wasReadBack ? undefined : path?.();
    this.#before ??= this.original;
    this.#after = shallowCopy(this.object);
  }

  /** A frozen object cannot be restored, so later functions get a stand-in for it. */
  restore() {
    if (Object.isFrozen(this.object)) this.keepChanges();
    else reset(this.object, this.original);
  }

  /** Discards every change since the object had this content, unless a function holds it now. @param {object} content */
  rewind(content) {
    this.original = content;
    this.#before = this.#after = undefined;
    if (!this.holders.length) this.restore();
  }
}

/** @param {readonly AddedObjects[]} list @param {AddedObjects} holder */
const without = (list, holder) => !list.length || list.length === 1 && list[0] === holder ? NOBODY : list.filter((other) => other !== holder);

/** @param {unknown[]} now @param {unknown[]} finished @param {unknown[]} original */
function undoInArray(now, finished, original) {
  const isAppended = isShallowEqual(now.slice(0, finished.length), finished);
  if (isAppended) return original.concat(now.slice(finished.length));
  return finished.length === original.length ? now.map((item, i) => Object.is(item, finished[i]) ? original[i] : item) : original;
}

/** @param {Record<string, unknown>} now @param {Record<string, unknown>} finished @param {Record<string, unknown>} original */
function undoInRecord(now, finished, original) {
  const content = shallowCopy(original);
  for (const key of Object.keys(finished)) if (!Object.hasOwn(now, key)) delete content[key];
  for (const key of Object.keys(now)) if (!Object.hasOwn(finished, key) || !Object.is(now[key], finished[key])) content[key] = now[key];
  return content;
}
