import { setTimeout as sleep } from "node:timers/promises";
import { warnOnce } from "./checks.js";
/** @import { Session } from "./api.js" */
/** @import { RoomState, Task } from "./room.js" */
/** @import { Router } from "./router.js" */

/**
 * Describes an exception for the handler `error`.
 * @template [SessionData=any]
 * @typedef {object} Failure
 * @property {"create" | "load" | "join" | "leave" | "disconnect" | "reconnect" | "rejoined" | "message" | "request" | "alarm" | "save" | "do" | "every"} handler
 * @property {Session<SessionData>} [session] the session for which the handler ran
 */

/** It limits how often a room whose ticks throw is reloaded. */
const MIN_ROOM_AGE_MS = 1000;

/** Decides what a room does after an exception. Its async methods must run in tasks of the room. */
export class Failures {
  #room;
  #router;

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
  }

  /**
   * Runs a handler of an active room, and reports whether it succeeded.
   * @param {Failure["handler"]} handler @param {Task} call @param {Session} [session]
   */
  async run(handler, call, session) {
    this.#room.stored?.markChanged();
    try {
      await call();
      return true;
    } catch (error) {
      await this.recover(handler, error, session);
      return false;
    }
  }

  /**
   * Reports whether the room goes on after an exception. Otherwise the room is released.
   * @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session]
   */
  async recover(handler, error, session) {
    if (this.#router.handlers.error && await this.report(handler, error, session)) return true;
    this.giveUp(handler, error);
    // These would throw again in the reloaded room without any client's doing. The release waits behind this task.
    if (handler === "every" || handler === "rejoined") await sleep(Math.max(this.#room.acceptedAt + MIN_ROOM_AGE_MS - performance.now(), 0));
    return false;
  }

  /**
   * Passes an exception to the handler `error`, and reports whether that wants the room to go on.
   * @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session]
   */
  async report(handler, error, session) {
    const room = this.#room, { handlers, lease } = this.#router;
    if (!handlers.error || await room.awaitLease() === "gone" || !lease.held) return false;
    try {
      const answer = await handlers.error(room.api, error, { handler, session });
      if (answer === "continue") return true;
      if (answer !== undefined && answer !== "reload") warnOnce('trunkline: the handler error must return "continue", "reload" or nothing');
    } catch (second) {
      this.log("error", second);
    }
    return false;
  }

  /** Logs an exception and releases the room, because its state may be inconsistent. @param {Failure["handler"]} handler @param {unknown} error */
  giveUp(handler, error) {
    this.#room.trace.end();
    this.#room.trace.reportFailure(handler);
    this.log(handler, error);
    this.#room.stored?.abandon();
    this.#room.release();
  }

  /** @param {string} handler @param {unknown} error */
  log(handler, error) {
    const name = handler === "do" || handler === "every" ? `room.${handler}` : handler;
    this.#router.log.error(`trunkline: exception in ${name} of room ${this.#room.api.id}:`, error);
  }
}
