import { outsideHandlers } from "./rejections.js";
/** @import { RoomState } from "./room.js" */
/** @import { Cause, Stalls } from "./stalls.js" */

/** A call that runs this long becomes a stall, which Stalls reports after its own delay. */
const SLOW_MS = 2000;
/** The size limit of a name in bytes, as in wire/function.go. */
const MAX_NAME = 100;

/**
 * An asynchronous call of a handler or a tracked function.
 * @typedef {{ room: RoomState, name: string, isHandler: boolean, since: number, endStall?: () => void }} PendingCall
 */

/** Turns the slow calls of a backend's rooms into stalls. */
export class SlowCalls {
  #stalls;
  /** The calls that are not slow yet, oldest first. @type {Set<PendingCall>} */
  #pending = new Set();
  /** All calls share one timer, which is never cleared, so that a call stays cheap. */
  #hasTimer = false;

  /** @param {Stalls} stalls */
  constructor(stalls) {
    this.#stalls = stalls;
  }

  /** @param {RoomState} room @param {string} name @param {boolean} isHandler @returns {PendingCall} */
  begin(room, name, isHandler) {
    const call = { room, name, isHandler, since: performance.now() };
    this.#pending.add(call);
    if (!this.#hasTimer) this.#checkAfter(SLOW_MS);
    return call;
  }

  /** @param {PendingCall} call */
  end(call) {
    this.#pending.delete(call);
    call.endStall?.();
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
      /** @type {Cause} */
      const cause = { reason: "slow-handler", text: `${name} has not returned yet`, detail: name, isHandler: call.isHandler };
      void this.#stalls.during(call.room, cause, ended);
    }
  }
}

/** Truncates a name, and replaces the characters that could break a log line or a format string. @param {string} name */
export function cleanName(name) {
  return Buffer.from(name).toString("utf8", 0, MAX_NAME).replace(/[^\p{L}\p{N} ._$:/#-]/gu, "?");
}
