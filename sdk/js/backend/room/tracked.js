import { isPromise } from "node:util/types";
import { CloseError } from "../checks.js";
import { attributeRejections } from "./rejections.js";
import { cleanName } from "./slow-calls.js";
import { MIN_FAILURES } from "./streaks.js";
/** @import { RoomState } from "./room.js" */
/** @import { PendingCall, SlowCalls } from "./slow-calls.js" */
/** @import { Failed, FailureStreaks } from "./streaks.js" */

/** A function that fails after this long, as at a time limit, counts as failing at once. Its players would give up before a streak. */
const HUNG_MS = 10_000;

/** @typedef {(result: any) => boolean} IsRefusal */

/** Runs the functions passed to `room.track`, records their outcomes, and reports slow ones as stalls. */
export class TrackedFunctions {
  /** How many of the functions are on the stack. */
  depth = 0;
  #room;
  #slowCalls;
  #streaks;
  #started = 0;
  /** The call that threw each error. @type {WeakMap<object, { name: string, serial: number }>} */
  #sources = new WeakMap();
  /** The last thrown value that a WeakMap cannot hold, such as a string, and the key that stands for it. @type {{ value: unknown } | undefined} */
  #primitive;
  /** @type {PendingCall | undefined} */
  #newest;

  /** @param {RoomState} room @param {SlowCalls} slowCalls @param {FailureStreaks} streaks */
  constructor(room, slowCalls, streaks) {
    this.#room = room;
    this.#slowCalls = slowCalls;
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
      result = attributeRejections((error) => this.#failed(name, serial, error, { earlier, isUnawaited: true }), action, name);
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
    const call = this.#slowCalls.begin(this.#room, name, false);
    this.#newest = call;

    return promise.then((value) => {
      this.#settled(call);
      this.#returned(name, value, isRefusal);
      return value;
    }, (error) => {
      this.#settled(call);
      const hasHung = performance.now() - call.since >= HUNG_MS;
      this.#failed(name, serial, error, { earlier: hasHung ? MIN_FAILURES : 0 });
      throw error;
    });
  }

  /** @param {PendingCall} call */
  #settled(call) {
    this.#slowCalls.end(call);
    if (this.#newest === call) this.#newest = undefined;
  }

  /** @param {string} name @param {unknown} result @param {IsRefusal} [isRefusal] */
  #returned(name, result, isRefusal) {
    if (!this.#streaks.isEmpty && !isRefusal?.(result)) this.#streaks.succeeded(cleanName(name));
  }

  /** @param {string} name @param {number} serial @param {unknown} error @param {Failed} [details] */
  #failed(name, serial, error, details) {
    if (error instanceof CloseError) return; // an intended rejection
    if (this.#keyOf(error) !== this.#primitive && Object(error) !== error) this.#primitive = { value: error };
    const isFromNestedCall = (this.#sources.get(this.#keyOf(error))?.serial ?? 0) > serial;
    if (isFromNestedCall) return;

    const source = { name: cleanName(name), serial };
    this.#sources.set(this.#keyOf(error), source);
    this.#streaks.failed(source.name, details);
  }
}
