// The retry rule of the handlers alarm, post and postFailed, which run again after an exception. The pause is known only to the process in
// which the handler has thrown, so a newly deployed backend retries at once. sdk/retries.go is the Go counterpart.

import { nextPause } from "../pacing/backoff.js";

/** The pause before a failed handler runs again doubles between these limits. */
export const FIRST_RETRY_MS = 2000, MAX_RETRY_MS = 300_000;
/** The total time for which a failing alarm or post is retried before it is given up. */
export const RETRY_TIME_MS = 86_400_000;
/** How long after the end of its pause a failure is forgotten. */
const MEMORY_MS = 3_600_000;

/**
 * Records when an alarm or a post has first failed in this process, and when it may run again. Its times are Unix milliseconds.
 * @typedef {object} Retry
 * @property {number} pause the milliseconds after the last failure
 * @property {number} since the first failure
 * @property {number} due the end of the pause
 */

/** The backoff of each alarm and post whose handler has failed in this backend. Each key names the work of one handler in one room. */
export class Retries {
  /** @type {Map<string, Retry>} */
  #byKey = new Map();
  #sweptAt = 0;

  /** @param {string} key */
  hasFailed(key) {
    return this.#byKey.has(key);
  }

  /** Returns when the pause under a key ends, in Unix milliseconds, or 0 if no failure is recorded under it. @param {string} key */
  dueAt(key) {
    return this.#byKey.get(key)?.due ?? 0;
  }

  /**
   * Stores a failure under the key, starts a pause that doubles with each failure up to `limit`, and returns the new Retry.
   * @param {string} key
   */
  fail(key, limit = MAX_RETRY_MS) {
    const now = Date.now();
    this.#sweep(now);

    const last = this.#byKey.get(key);
    const pause = nextPause(last?.pause ?? 0, FIRST_RETRY_MS, limit);
    const retry = { pause, since: last?.since ?? now, due: now + pause };
    this.#byKey.set(key, retry);
    return retry;
  }

  /** @param {string} key */
  forget(key) {
    this.#byKey.delete(key);
  }

  /**
   * Deletes the failures whose pause ended more than MEMORY_MS ago, and does so at most once per MEMORY_MS. Their work was given up, or has
   * moved to another backend.
   * @param {number} now
   */
  #sweep(now) {
    if (now - this.#sweptAt <= MEMORY_MS) return;
    this.#sweptAt = now;
    for (const [key, { due }] of this.#byKey) if (now - due > MEMORY_MS) this.#byKey.delete(key);
  }
}
