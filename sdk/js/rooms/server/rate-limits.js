/** @import { RateLimit } from "./call.js" */

/** The times of each user's recent rate-limited calls in one loaded room. They are not saved. */
export class RateLimits {
  /** The users of each limit are ordered by their last call. @type {Map<RateLimit, Map<string, number[]>>} */
  #times = new Map();
  #skipped = 0;

  /** Counts a call and returns 0, or returns the milliseconds until the limit allows one. @param {RateLimit} limit @param {string} user */
  take(limit, user) {
    const users = this.#times.get(limit) ?? new Map(), now = performance.now() + this.#skipped, start = now - limit.per;
    this.#times.set(limit, users);
    for (const [other, times] of users) {
      if (times.at(-1) > start) break;
      users.delete(other);
    }

    const times = users.get(user) ?? [];
    while (times[0] <= start) times.shift();
    if (times.length >= limit.calls) return times[0] - start;
    times.push(now);
    users.delete(user);
    users.set(user, times);
    return 0;
  }

  /** Moves the clock forward, for the test kit. @param {number} ms */
  skip(ms) {
    this.#skipped += ms;
  }
}
