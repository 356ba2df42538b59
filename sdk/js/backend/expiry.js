/** @import { RoomState } from "./room.js" */

const IDLE_MS = 60_000;

/**
 * Releases a room that the application has had no reason to keep: at once if it has only rejected anonymous callers, and after an idle
 * minute if it is stored and has had only requests.
 */
export class Expiry {
  /** The most that the room has admitted. @type {"nobody" | "requests" | "sessions"} */
  #admitted = "nobody";
  #room;
  #checkQueued = false;
  #lastUsed = 0;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {RoomState} room */
  constructor(room) {
    this.#room = room;
  }

  /** Whether only anonymous callers have come, and the room has admitted none of them. */
  get unproven() {
    return this.#admitted === "nobody";
  }

  admitRequest() {
    if (this.unproven) this.#admitted = "requests";
  }

  /** Leaves the room's release to the application. */
  cancel() {
    this.#admitted = "sessions";
    this.stop();
  }

  stop() {
    clearTimeout(this.#timer);
  }

  /** Restarts the idle minute. */
  touch() {
    this.#lastUsed = Date.now();
  }

  /** Call it when a request or a session has ended. */
  check() {
    this.touch();
    if (this.unproven) this.#queueCheck();
    else if (this.#admitted === "requests") this.#checkAfter(IDLE_MS);
  }

  /** @param {number} ms */
  #checkAfter(ms) {
    if (!this.#room.stored) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#queueCheck();
    }, ms).unref();
  }

  /** The check is a task, because a handler may still run for a caller that has left. */
  #queueCheck() {
    if (this.#checkQueued) return;
    this.#checkQueued = true;
    this.#room.enqueue(() => {
      const room = this.#room, left = Math.min(this.#lastUsed + IDLE_MS - Date.now(), IDLE_MS);
      this.#checkQueued = false;
      if (this.#admitted === "sessions" || room.phase !== "active" || room.requests.size || room.sessions.size) return;
      if (this.unproven || room.stored && left <= 0) room.release();
      else this.#checkAfter(left);
    });
  }
}
