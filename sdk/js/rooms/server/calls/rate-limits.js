/** @import { Call, RateLimit } from "../call.js" */

/** A user's recent calls in Unix ms, oldest first. It never changes, because commits share it. @typedef {[user: string, times: number[]]} Usage */
/** @typedef {[call: string, usage: Usage[]][]} SavedRateLimits */

/** A window up to this long is not saved, because it is over before most reloads are. */
const MAX_UNSAVED_MS = 1000;
/** Each commit has at most this many times for each limit: those of the users who called last. */
const MAX_SAVED_TIMES = 10_000;

/** The times of each user's recent rate-limited calls in one room. */
export class RateLimits {
  /** The users of each limit are ordered by their last call. @type {Map<RateLimit, { name: string, users: Map<string, Usage> }>} */
  #limits = new Map();
  /** The usages that a refusal has followed. @type {WeakSet<Usage>} */
  #refused = new WeakSet();
  /** Turns the monotonic clock into Unix time. */
  #origin = Date.now() - performance.now();

  /** @param {Map<unknown, Call<unknown, unknown>>} calls by name @param {SavedRateLimits} [saved] */
  constructor(calls, saved = []) {
    const usageOf = new Map(saved), now = this.#now();
    for (const [name, { rateLimit }] of calls) {
      if (!rateLimit) continue;
      const users = new Map();
      // The last backend's clock may be ahead, and its release may have allowed more calls.
      for (const [user, times] of usageOf.get(String(name)) ?? []) users.set(user, [user, times.slice(-rateLimit.calls).map((time) => Math.min(time, now))]);
      this.#limits.set(rateLimit, { name: String(name), users });
    }
  }

  get isEmpty() {
    return [...this.#limits.values()].every(({ users }) => !users.size);
  }

  /** Counts a call and returns 0, or returns the milliseconds until the limit allows one. @param {RateLimit} limit @param {string} user */
  take(limit, user) {
    const now = this.#now(), start = now - limit.per, users = this.#usersSince(limit, start);
    const usage = users.get(user), times = usage?.[1].filter((time) => time > start) ?? [];
    if (usage && times.length >= limit.calls) {
      this.#refused.add(usage);
      return times[0] - start;
    }
    users.delete(user);
    users.set(user, [user, [...times, now]]);
    return 0;
  }

  /** Reports whether `take` has refused a user's last call, and would refuse another. @param {RateLimit} limit @param {string} user */
  refusesAgain(limit, user) {
    const usage = this.#limits.get(limit)?.users.get(user);
    return usage !== undefined && this.#refused.has(usage) && usage[1][0] > this.#now() - limit.per;
  }

  /** Returns undefined if there is nothing to save. The result never changes. @returns {SavedRateLimits | undefined} */
  save() {
    /** @type {SavedRateLimits} */
    const saved = [];
    for (const [limit, { name }] of this.#limits) {
      if (limit.per <= MAX_UNSAVED_MS) continue;
      const usage = [...this.#usersSince(limit, this.#now() - limit.per).values()];
      let count = 0;
      const excess = usage.findLastIndex(([, times]) => (count += times.length) > MAX_SAVED_TIMES);
      if (usage.length) saved.push([name, usage.slice(excess + 1)]);
    }
    return saved.length ? saved : undefined;
  }

  /** Moves the clock forward, for the test kit. @param {number} ms */
  skip(ms) {
    for (const { users } of this.#limits.values()) {
      for (const [user, times] of users.values()) users.set(user, [user, times.map((time) => time - ms)]);
    }
  }

  #now() {
    return Math.floor(this.#origin + performance.now());
  }

  /** Evicts the users whose last call is not after `start`, and returns the others. @param {RateLimit} limit @param {number} start */
  #usersSince(limit, start) {
    const { users } = /** @type {{ users: Map<string, Usage> }} */ (this.#limits.get(limit));
    for (const [user, times] of users.values()) {
      if (times[times.length - 1] > start) break;
      users.delete(user);
    }
    return users;
  }
}
