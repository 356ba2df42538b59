import { AsyncLocalStorage } from "node:async_hooks";
import { createDraft, current } from "immer";
import { checkJSON, copyJSON } from "../shared/json.js";
/** @import { Session } from "@trunkline/backend" */
/** @import { EventMessage } from "../shared/protocol.js" */
/** @import { RoomClass } from "../shared/types.js" */

/**
 * An immutable snapshot of a room between two functions: its state, its online users, its alarm time, and whether it is deleted.
 * @typedef {{ state: object, online: readonly string[], alarmAt: number | null, isDeleted: boolean }} Moment
 */
/** @typedef {{ user?: string, name?: string, from?: string }} Caller */
/** @typedef {{ message: EventMessage, user?: string }} Emitted */

/**
 * What a function can reach besides the room's Moment: the names of rooms and events, the sessions, `ask`, and a run for late code.
 * @typedef {object} Surroundings
 * @property {(Class: RoomClass, id: string) => string} nameOf
 * @property {(event: object) => string} nameOfEvent
 * @property {() => Session[]} sessions
 * @property {(target: string, question: string) => Promise<unknown>} ask
 * @property {() => Run} runAfterEnd returns a run without effect, for code that has outlived its function
 */

/**
 * Holds the current Run across awaits. A call's arrow function is bound to its room, so `this` cannot tell the Run.
 * @type {AsyncLocalStorage<Run>}
 */
const runs = new AsyncLocalStorage();
/** @type {WeakMap<object, Surroundings>} */
const adopted = new WeakMap();

/** Ties a room's object, or one of its events, to its loaded room, so that `runOf` accepts it. @param {object} member @param {Surroundings} surroundings */
export const adopt = (member, surroundings) => void adopted.set(member, surroundings);

/**
 * Returns the current Run of the room to which an object or event belongs. Outside that room's running function, it reports the first such
 * use as an error, and returns a Run without effect. It throws for the object of a room that is not loaded.
 * @param {object} member
 */
export function runOf(member) {
  const surroundings = adopted.get(member), run = runs.getStore();
  if (!surroundings) throw new Error("this works only in the functions of a room that Trunkline has loaded; a field's first value may use only this.id");
  return run?.surroundings === surroundings && !run.hasEnded ? run : surroundings.runAfterEnd();
}

/** @param {string} code */
export function noteRefusal(code) {
  const run = runs.getStore();
  if (run) run.refusedWith = code;
}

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

/** Encodes a post or an `ask` as the JSON text `["method", argument, ...]`. @param {string} method @param {unknown[]} args */
export function encodeUse(method, args) {
  const given = args.slice(0, args.findLastIndex((arg) => arg !== undefined) + 1);
  return JSON.stringify([method, ...checkJSON(given, `the arguments of ${method}`)]);
}

/** One run of one function of a room. It collects the new state, posts, events, alarm and deletion, and applies none of them. */
export class Run {
  hasEnded = false;
  hasReadCaller = false;
  isDeleting = false;
  /** The code of the last call of `refuse`. @type {string | undefined} */
  refusedWith;
  /** @type {{ target: string, data: string }[]} */
  posts = [];
  /** @type {Emitted[]} */
  events = [];
  #caller;
  #before;
  #mayWrite;
  /** The Immer draft. It wraps the state, so that a function can also replace the whole state. @type {{ state: object } | undefined} */
  #draft;

  /** @param {Surroundings} surroundings @param {Moment} moment @param {Caller} caller @param {"read" | "write"} access */
  constructor(surroundings, { state, online, alarmAt }, caller, access) {
    this.surroundings = surroundings;
    this.#caller = caller;
    this.online = online;
    this.alarmAt = alarmAt;
    this.#before = state;
    this.#mayWrite = access === "write";
  }

  /** Calls a function with this run as the current one. @template T @param {() => T} action */
  enter(action) {
    return runs.run(this, action);
  }

  get caller() {
    this.hasReadCaller = true;
    return this.#caller;
  }

  /** The sessions of the online users. It throws in a method that `ask` runs, and in a view, which is not updated when sessions change. */
  get sessions() {
    this.#requireWrite("use this.sessions");
    const online = new Set(this.online);
    return this.surroundings.sessions().filter(({ user }) => online.has(user));
  }

  get state() {
    return this.#mayWrite ? this.#openDraft().state : this.#before;
  }

  set state(state) {
    this.#requireWrite("replace the state");
    this.#openDraft().state = state;
  }

  /** @param {number | null} time */
  setAlarm(time) {
    this.#requireWrite("set the alarm");
    if (time !== null && typeof time !== "number") throw new TypeError("alarmAt must be Unix milliseconds, such as Date.now() + 30_000, or null");
    this.alarmAt = time;
  }

  /** @param {string} target @param {string} data */
  post(target, data) {
    this.#requireWrite("post");
    this.posts.push({ target, data });
  }

  /** @param {RoomClass} Class @param {string} id @param {string} method @param {unknown[]} args */
  postTo(Class, id, method, args) {
    this.post(this.surroundings.nameOf(Class, id), encodeUse(method, args));
  }

  /** @param {RoomClass} Class @param {string} id @param {string} method @param {unknown[]} args */
  ask(Class, id, method, args) {
    return this.surroundings.ask(this.surroundings.nameOf(Class, id), encodeUse(method, args));
  }

  /** @param {object} event @param {unknown} data @param {string | undefined} user */
  emit(event, data, user) {
    this.#requireWrite("send an event");
    const name = this.surroundings.nameOfEvent(event);
    this.events.push({ message: data === undefined ? [name] : [name, copyJSON(data, name)], user });
  }

  delete() {
    this.#requireWrite("delete the room");
    this.isDeleting = true;
  }

  /**
   * Returns the frozen state after the function, which is the same object if nothing has changed. It throws if JSON cannot hold the state.
   * The draft stays usable, because a timer that has kept a part of it would otherwise throw, and end the process.
   */
  finishState() {
    if (!this.#draft) return this.#before;
    try {
      return seal(current(this.#draft).state, this.#before);
    } catch (error) {
      if (error instanceof RangeError) checkJSON(this.#draft.state, "state"); // it names the cycle that has overflowed the stack
      throw error;
    }
  }

  #openDraft() {
    this.#draft ??= createDraft({ state: this.#before });
    return this.#draft;
  }

  /** @param {string} action */
  #requireWrite(action) {
    if (!this.#mayWrite) throw new Error(`cannot ${action} in a view or an asked method`);
  }
}
