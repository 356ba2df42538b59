// All rooms share one thread, and a call needs many turns of the event loop to commit. Yielding between messages is therefore not enough:
// a client whose every message blocks the thread would delay each of those turns.

/** The handler time that a user who has been idle may take without waiting. */
const BURST_MS = 250;
/** Limits the wait after very long handlers. */
const MAX_EXCESS_MS = 2000;
/** How long the thread counts as contended after a tick, or after a task that no greedy user has caused. */
const CONTENTION_MS = 1000;
/** For STRICT_MS after a late tick, a millisecond of debt takes STRICT_FACTOR milliseconds to pay off. */
const STRICT_MS = 5000, STRICT_FACTOR = 11;
const SWEEP_MS = 10_000;

/**
 * Limits each user to half of the thread while others need it, and to a twelfth while ticks are late. Time that a user's handlers block the
 * thread is a debt, which is paid off in spare time, when no user's handler runs. Several greedy users thus cannot fill each other's pauses.
 */
export class FairShare {
  /** The size of the messages that all rooms hold back without using their flow control credit. */
  heldBytes = 0;
  #charged = 0;
  /** The value of `#repaidBy` at which each user's debt is paid. @type {Map<string, number>} */
  #paidAt = new Map();
  /** A recent value of `#repaidBy`, which never falls. */
  #lastRepaid = 0;
  #sweepAt = 0;
  /** The user who was charged last. */
  #payer = "";
  /** Since when that user is being charged. @type {number | undefined} */
  #since;
  #awaitsDrain = false;
  #contendedUntil = -Infinity;
  /** The latest strict period, in spare time. `withheld` is the spare time that paid off nothing before it. */
  #strict = { from: 0, until: 0, withheld: 0 };

  get #spareTime() {
    return performance.now() - this.#charged;
  }

  /** Notes that a task is about to run, which counts as contention unless a greedy user has caused it. @param {string} user */
  noteTask(user) {
    this.#settle();
    if (user === this.#payer || !this.#payer) return;
    const now = this.#spareTime;
    if (this.#debtOf(user, now) < BURST_MS / 2) this.#contendedUntil = now + CONTENTION_MS;
  }

  /** Notes that a tick has run. @param {boolean} isLate */
  noteTick(isLate) {
    const now = this.#spareTime;
    this.#contendedUntil = now + CONTENTION_MS;
    if (isLate) this.#strict = { from: now, until: now + STRICT_MS, withheld: now - this.#repaidBy(now) };
  }

  /**
   * Charges a user from now until the next task, or until the thread returns to the event loop. That includes the microtasks of a handler,
   * in which an async schema does its work.
   * @param {string} user
   */
  charge(user) {
    this.begin(user);
    if (this.#awaitsDrain) return;
    this.#awaitsDrain = true;
    process.nextTick(() => { // tasks run in microtasks, so this follows all of them
      this.#awaitsDrain = false;
      this.#settle();
    });
  }

  /** Charges a user until the call of `end`, which takes the result. @param {string} user */
  begin(user) {
    const outer = this.#since === undefined ? undefined : this.#payer;
    this.#settle();
    this.#payer = user;
    this.#since = performance.now();
    return outer;
  }

  /** @param {string | undefined} outer the user whom `begin` has interrupted */
  end(outer) {
    this.#settle();
    if (outer !== undefined) this.charge(outer);
  }

  /** Reports whether a user has used up the burst. @param {string} user */
  isGreedy(user) {
    this.#settle();
    return this.#owesMoreThan(user, BURST_MS);
  }

  /** Delayed messages keep a debt near the burst, so only a user's costly inputs can double it. @param {string} user */
  isFarBeyond(user) {
    return this.#owesMoreThan(user, 2 * BURST_MS);
  }

  /** It reads the clock only for a user who was close to the limit lately. @param {string} user @param {number} limit */
  #owesMoreThan(user, limit) {
    return (this.#paidAt.get(user) ?? 0) - this.#lastRepaid > limit && this.#debtOf(user, this.#spareTime) > limit;
  }

  /** Returns the milliseconds for which a user's next handler must wait. @param {string} user */
  delayFor(user) {
    if (!this.isGreedy(user)) return 0;
    const now = this.#spareTime;
    const excess = this.#debtOf(user, now) - BURST_MS;
    const strictTime = Math.max(this.#strict.until - now, 0);
    const delay = Math.min(excess * STRICT_FACTOR, excess + strictTime, this.#contendedUntil - now);
    return Math.max(delay, 0);
  }

  /** Returns how much debt a user could have paid off by a spare time. @param {number} now */
  #repaidBy(now) {
    const { from, until, withheld } = this.#strict;
    const strictTime = Math.min(now, until) - from;
    return now - withheld - strictTime + strictTime / STRICT_FACTOR;
  }

  /** @param {string} user @param {number} now */
  #debtOf(user, now) {
    const paidAt = this.#paidAt.get(user);
    return paidAt === undefined ? 0 : Math.max(paidAt - this.#repaidBy(now), 0);
  }

  #settle() {
    if (this.#since === undefined) return;
    const cost = performance.now() - this.#since;
    const now = this.#since - this.#charged;
    const repaid = this.#repaidBy(now);
    const owed = Math.max((this.#paidAt.get(this.#payer) ?? 0) - repaid, 0);
    const debt = Math.min(owed, now < this.#contendedUntil ? Infinity : BURST_MS);
    // One long handler proves nothing: the process may have been paused, or collecting garbage.
    const limit = debt < BURST_MS / 10 ? BURST_MS : BURST_MS + MAX_EXCESS_MS;
    this.#since = undefined;
    this.#lastRepaid = repaid;
    this.#charged += cost;
    this.#paidAt.set(this.#payer, repaid + Math.min(debt + cost, limit));

    if (now < this.#sweepAt) return;
    this.#sweepAt = now + SWEEP_MS;
    for (const [user, paidAt] of this.#paidAt) if (paidAt <= repaid) this.#paidAt.delete(user);
  }
}
