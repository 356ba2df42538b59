/** @import { RoomState } from "./room.js" */

const IDLE_MS = 60_000;
/** The time between the checks of an idle room that its alarm or its posts keep loaded. */
const ALARM_CHECK_MS = 1000;

/**
 * Releases an empty room. A room that has only refused anonymous callers is released at once. Any other room is released only if the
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

  /** Whether the room is not in the store yet. Its first commit waits until it has accepted a caller. */
  get isNew() {
    return !this.#hasAccepted && Boolean(this.#room.stored) && !this.#room.wasStored;
  }

  /** Whether the room has accepted no one, and is new or has had only anonymous callers. */
  get unproven() {
    return this.#use === "nobody" || this.isNew;
  }

  /** Whether the room is new and its name is unknown, so that a commit could lock it out of the kind that its name selects. */
  get mayBlockKind() {
    const { name, kind } = this.#room;
    return this.isNew && !name && kind.isBesideKinds;
  }

  /** Records that a request with a token has come, so that the room is not released as soon as it is empty. */
  expectRequest() {
    if (this.#use === "nobody") this.#use = "requests";
  }

  /**
   * Records that a client with a token has come for a session. From then on, only the application or its option `releaseAfter` releases the
   * room.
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

  /** Keeps a new room if the handler that has just refused a caller has changed it, as a count of wrong passwords does. */
  async acceptIfChanged() {
    const room = this.#room;
    if (!this.isNew || this.mayBlockKind || await room.awaitLease() === "gone" || room.paused || room.stored?.abandoned) return;
    const unchanged = await room.stored?.isUnchangedSince(room.before);
    if (!unchanged) this.#accept();
  }

  /** Starts the timer of `releaseAfter`. Call it when the room has loaded, because nobody may ever join. */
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

  /** Schedules a check for idleness, after a request or a session has ended. For a wake, `used` is false, so the idle time goes on. */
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

  /** Releases the room if it is empty and has expired. This runs as a task, because a handler may still run for a caller that has left. */
  #queueCheck() {
    if (this.#checkQueued) return;
    this.#checkQueued = true;
    this.#room.enqueue(() => {
      const room = this.#room, left = Math.min(this.#lastUsed + this.#idleMs - Date.now(), this.#idleMs);
      this.#checkQueued = false;

      if (room.phase !== "active" || !room.empty) return;
      if (this.#use !== "nobody" && (!room.stored || left > 0)) this.#checkAfter(left);
      else if (room.reminder.missing || room.alarm.near && room.reminder.exists || room.posts.keepsRoom) this.#checkAfter(ALARM_CHECK_MS);
      else room.release();
    });
  }
}
