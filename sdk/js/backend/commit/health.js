// Turns the results of a store's checks into the backend's health. sdk/internal/commit/health.go has the same rules and times.

/** @import { Log } from "../backend.js" */

/** @typedef {"create" | "read" | "list" | "delete"} CallKind */

/** Special values of a backend's load. DEGRADED asks for no new rooms, and FAILED also gives up the current rooms. */
export const DEGRADED = 2 ** 32 - 2, FAILED = 2 ** 32 - 1;

/** A check hangs after this time in which no call makes progress. */
export const HANG_AFTER_MS = 5500;
/**
 * How long a backend keeps its rooms while its store fails, counted from the start of the failed check. It lets the backend reconnect
 * after a brief outage, and still lets the rooms move within 10 s.
 */
const FAIL_AFTER_MS = 7000;
/** How long a store must work again before its backend takes rooms, so that the health does not flap with each call. */
const RECOVER_AFTER_MS = 2000;

/** The error for a call to the store that has had no result for too long. */
export class HangError extends Error {
  constructor() {
    super("the store does not respond; check its mount or server");
  }
}

export class StoreHealth {
  /** The total number of failed checks. It is never reset. */
  failedChecks = 0;
  #log;
  #degraded = false;
  /** When the backend begins to report FAILED, or undefined while the store works. @type {number | undefined} */
  #failsAt;
  /** The kind of call that failed in the last check, or undefined if the check found another store. @type {CallKind | undefined} */
  #failedCall;
  #worksSince = 0;

  /** @param {Log} log */
  constructor(log) {
    this.#log = log;
  }

  /** The special load that the backend reports to its node: DEGRADED or FAILED, or 0 while the store counts as healthy. */
  get load() {
    if (!this.#degraded) return 0;
    return performance.now() >= (this.#failsAt ?? Infinity) ? FAILED : DEGRADED;
  }

  /** @param {unknown} error @param {number} tookMs @param {CallKind} [kind] */
  checkFailed(error, tookMs, kind) {
    if (!this.#degraded) this.#log.error(`trunkline: the store fails, so this backend gives way to healthy ones: ${error}`);
    this.#degraded = true;
    this.failedChecks++;
    this.#failedCall = kind;
    this.#failsAt ??= performance.now() + FAIL_AFTER_MS - Math.min(tookMs, HANG_AFTER_MS); // a longer check has made progress
  }

  checkPassed() {
    if (this.#failsAt !== undefined) this.#worksSince = performance.now();
    this.#failsAt = undefined;

    if (!this.#degraded || performance.now() - this.#worksSince < RECOVER_AFTER_MS) return;
    this.#degraded = false;
    this.#log.info("trunkline: the store works again, so this backend takes new rooms");
  }

  /**
   * Counts a room's successful call as a passed check, if the last check failed on the same kind of call. The next check may be queued
   * behind such calls for a long time.
   * @param {CallKind} kind
   */
  callSucceeded(kind) {
    if (kind === this.#failedCall) this.checkPassed();
  }
}
