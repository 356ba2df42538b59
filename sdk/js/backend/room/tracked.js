import { isPromise } from "node:util/types";
import { CloseError } from "../checks.js";
import { attributeRejections, outsideHandlers } from "./rejections.js";
/** @import { RoomState } from "./room.js" */
/** @import { Stalls } from "./stalls.js" */
/** @import { FailureStreaks } from "./streaks.js" */

/** A function that runs this long becomes a stall, which Stalls reports after its own delay. */
const SLOW_MS = 2000;
/** The size limit of a name in bytes, as in wire/function.go. */
const MAX_NAME = 100;

/** @typedef {{ name: string, since: number, endStall?: () => void }} PendingCall */
/** @typedef {(result: any) => boolean} IsRefusal */

/** Runs the functions passed to `room.track`, records their outcomes, and reports slow ones as stalls. */
export class TrackedFunctions {
  /** How many of the functions are on the stack. */
  depth = 0;
  #room;
  #stalls;
  #streaks;
  #started = 0;
  /** The call that threw each error. @type {WeakMap<object, { name: string, serial: number }>} */
  #sources = new WeakMap();
  /** The last thrown value that a WeakMap cannot hold, such as a string, and the key that stands for it. @type {{ value: unknown } | undefined} */
  #primitive;
  /** The asynchronous calls that are not slow yet, oldest first. @type {Set<PendingCall>} */
  #pending = new Set();
  /** @type {PendingCall | undefined} */
  #newest;
  /** All calls share one timer, which is never cleared, so that a call stays cheap. */
  #hasTimer = false;

  /** @param {RoomState} room @param {Stalls} stalls @param {FailureStreaks} streaks */
  constructor(room, stalls, streaks) {
    this.#room = room;
    this.#stalls = stalls;
    this.#streaks = streaks;
  }

  /** @template T @param {string} name @param {() => T} action @param {IsRefusal} [isRefusal] @returns {T} */
  track(name, action, isRefusal) {
    if (typeof name !== "string" || !name || typeof action !== "function") throw new TypeError("room.track takes a name and a function");
    if (!this.#room.isInTask) this.#room.chargeLastChange();
    this.#started++;
    const serial = this.#started;
    // An unawaited promise rejects after the call's success has ended the streak, so it resumes from this count.
    const earlier = this.#streaks.isEmpty ? 0 : this.#streaks.countOf(cleanName(name));
    let result;
    this.depth++;
    try {
      result = attributeRejections((error) => this.#failed(name, serial, error, earlier), action, name);
    } catch (error) {
      this.#failed(name, serial, error);
      throw error;
    } finally {
      this.depth--;
    }
    if (isPromise(result)) return /** @type {T} */ (this.#watch(name, serial, result, isRefusal));
    this.#returned(name, result, isRefusal);
    return result;
  }

  /** Returns the name of the tracked function that threw an error, if any. @param {unknown} error */
  sourceOf(error) {
    return this.#sources.get(this.#keyOf(error))?.name;
  }

  /** The name of the newest asynchronous call, unless that has ended. */
  get unfinished() {
    const call = this.#newest;
    return call && cleanName(call.name);
  }

  /** @param {unknown} error @returns {object} */
  #keyOf(error) {
    return this.#primitive && Object.is(this.#primitive.value, error) ? this.#primitive : Object(error);
  }

  /** @param {string} name @param {number} serial @param {Promise<unknown>} promise @param {IsRefusal} [isRefusal] */
  #watch(name, serial, promise, isRefusal) {
    /** @type {PendingCall} */
    const call = { name, since: performance.now() };
    this.#pending.add(call);
    this.#newest = call;
    if (!this.#hasTimer) this.#checkAfter(SLOW_MS);

    return promise.then((value) => {
      this.#settled(call);
      this.#returned(name, value, isRefusal);
      return value;
    }, (error) => {
      this.#settled(call);
      this.#failed(name, serial, error);
      throw error;
    });
  }

  /** @param {PendingCall} call */
  #settled(call) {
    this.#pending.delete(call);
    if (this.#newest === call) this.#newest = undefined;
    call.endStall?.();
  }

  /** @param {string} name @param {unknown} result @param {IsRefusal} [isRefusal] */
  #returned(name, result, isRefusal) {
    if (!this.#streaks.isEmpty && !isRefusal?.(result)) this.#streaks.succeeded(cleanName(name));
  }

  /** @param {string} name @param {number} serial @param {unknown} error @param {number} [earlier] */
  #failed(name, serial, error, earlier) {
    if (error instanceof CloseError) return; // an intended rejection
    if (this.#keyOf(error) !== this.#primitive && Object(error) !== error) this.#primitive = { value: error };
    const isFromNestedCall = (this.#sources.get(this.#keyOf(error))?.serial ?? 0) > serial;
    if (isFromNestedCall) return;

    const source = { name: cleanName(name), serial };
    this.#sources.set(this.#keyOf(error), source);
    this.#streaks.failed(source.name, earlier);
  }

  /** @param {number} ms */
  #checkAfter(ms) {
    this.#hasTimer = true;
    outsideHandlers(() => setTimeout(() => this.#check(), ms).unref());
  }

  #check() {
    this.#hasTimer = false;
    for (const call of this.#pending) {
      const left = call.since + SLOW_MS - performance.now();
      if (left > 0) return this.#checkAfter(Math.ceil(left));

      this.#pending.delete(call);
      const name = cleanName(call.name), ended = new Promise((resolve) => call.endStall = () => resolve(null));
      void this.#stalls.during(this.#room, { reason: "slow-handler", text: `${name} has not returned yet`, detail: name }, ended);
    }
  }
}

/** Truncates a name, and replaces the characters that could break a log line or a format string. @param {string} name */
export function cleanName(name) {
  return Buffer.from(name).toString("utf8", 0, MAX_NAME).replace(/[^\p{L}\p{N} ._$:/#-]/gu, "?");
}
