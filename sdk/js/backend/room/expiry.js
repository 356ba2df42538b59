/** @import { RoomState } from "./room.js" */

const IDLE_MS = 60_000;
/** The time between the checks of an idle room that its alarm, its posts or its background work keep loaded. */
const ALARM_CHECK_MS = 1000;

/**
 * Releases an empty room. If all its callers were anonymous and were refused, that happens at once. Any other room is released only if the
 * backend has a store: after the option `releaseAfter`, or else after an idle minute if it is new or has had only requests and wakes.
 */
export class Expiry {
  /**
   * How callers that have a token or were accepted have used the room: not at all, only with requests, or with sessions. The value decides
   * when the empty room is released.
   * @type {"nobody" | "requests" | "sessions"}
   */
  #use = "nobody";
  #hasAccepted = false;
  #room;
  #releaseAfter;
  #checkQueued = false;
  #lastUsed = 0;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {RoomState} room @param {number} [releaseAfter] */
  constructor(room, releaseAfter) {
    this.#room = room;
    this.#releaseAfter = releaseAfter;
  }

  /** Whether the backend has a store, but the room is not in it and has accepted no caller yet. Its first commit waits until it has. */
  get isNew() {
    return !this.#hasAccepted && Boolean(this.#room.stored) && !this.#room.wasStored;
  }

  /** Whether the room has accepted no one, and is new or has had only anonymous callers. */
  get unproven() {
    return this.#use === "nobody" || this.isNew;
  }

  /** Raises `#use` from "nobody" to "requests" when a request with a token comes, so that the empty room is not released at once. */
  expectRequest() {
    if (this.#use === "nobody") this.#use = "requests";
  }

  /**
   * Sets `#use` to "sessions" when a client with a token comes for a session. Unless the room is still new, only the application or its
   * option `releaseAfter` releases it from then on.
   */
  expectSession() {
    this.#use = "sessions";
  }

  acceptRequest() {
    this.expectRequest();
    this.#accept();
  }

  acceptSession() {
    this.expectSession();
    this.#accept();
  }

  #accept() {
    const startsFirstCommit = this.isNew && this.#room.phase === "active";
    this.#hasAccepted = true;
    if (startsFirstCommit) this.#room.commits?.hurry();
  }

  /**
   * Counts a new room as having accepted a caller, so that it gets stored, if the handler that has just refused one has changed the room,
   * as a count of wrong passwords does.
   */
  async acceptIfChanged() {
    const room = this.#room;
    if (!this.isNew || await room.awaitLease() === "gone" || room.paused || room.stored?.abandoned) return;
    const unchanged = await room.stored?.isUnchangedSince(room.before);
    if (!unchanged) this.#accept();
  }

  /** Stores a new room that posts after a caller with a token has come. The post may be from a timer, which `acceptIfChanged` misses. */
  posted() {
    if (this.#room.phase === "active" && this.#use !== "nobody") this.#accept();
  }

  /** Starts the room's idle time, and with a store the timer of `releaseAfter`, if set. Call it after the load, as nobody may ever join. */
  start() {
    this.#lastUsed = Date.now();
    if (this.#releaseAfter) this.#checkAfter(this.#releaseAfter);
  }

  stop() {
    clearTimeout(this.#timer);
  }

  /** Restarts the room's idle minute. With the option `releaseAfter` it does nothing, because a game loop would keep the room forever. */
  postpone() {
    if (!this.#releaseAfter) this.#lastUsed = Date.now();
  }

  get #idleMs() {
    return this.#releaseAfter ?? (this.#use === "sessions" && !this.isNew ? Infinity : IDLE_MS);
  }

  /**
   * Restarts the idle time after a request or a session has ended, and schedules a check for idleness. The check is queued at once if all
   * callers so far were anonymous and were refused. For a wake, `used` is false, so the idle time goes on.
   */
  check(used = true) {
    if (used) this.#lastUsed = Date.now();
    if (this.#use === "nobody") this.#queueCheck();
    else this.#checkAfter(this.#idleMs);
  }

  /** @param {number} ms */
  #checkAfter(ms) {
    if (!this.#room.stored || ms === Infinity || this.#room.phase === "gone") return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#queueCheck();
    }, ms).unref();
  }

  /**
   * Queues a task that releases the room if it is empty and has expired. The task checks again later if idle time is left, or if a near
   * alarm, posts or a missing reminder keep the room. It is a task because a handler may still run for a caller that has left.
   */
  #queueCheck() {
    if (this.#checkQueued) return;
    this.#checkQueued = true;
    this.#room.enqueue(() => {
      const room = this.#room, left = Math.min(this.#lastUsed + this.#idleMs - Date.now(), this.#idleMs);
      this.#checkQueued = false;

      if (room.phase !== "active" || !room.empty) return;
      if (this.#use !== "nobody" && (!room.stored || left > 0)) this.#checkAfter(left);
      else if (room.background.isPending) this.#checkAfter(ALARM_CHECK_MS);
      else if (room.reminder.missing || room.alarm.near && room.reminder.exists || room.posts.keepsRoom) this.#checkAfter(ALARM_CHECK_MS);
      else room.release();
    });
  }
}
