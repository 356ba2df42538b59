// All rooms share one thread, and a call needs many turns of the event loop to commit. Yielding between messages is therefore not enough:
// a client whose every message blocks the thread would delay each of those turns.

import { setTimeout as sleep } from "node:timers/promises";
import { CAUSES } from "../room/stalls.js";
/** @import { RoomState } from "../room/room.js" */
/** @import { Stalls } from "../room/stalls.js" */

/** The handler time that a user who has been idle may take without waiting. */
const BURST_MS = 250;
/** Limits the wait after one very long handler, which may have been paused in a debugger. */
const MAX_WAIT_MS = 2000;
/** How long a room counts as active after a task. */
const CONTENTION_MS = 1000;
const SWEEP_MS = 10_000;

/**
 * Limits each user to half of the thread while other rooms are active. Time that a user's handlers block the thread is a
 * debt, which is paid off in spare time, when no user's handler runs. Several greedy users thus cannot fill each other's pauses.
 */
export class FairShare {
  #stalls;
  #charged = 0;
  /** The spare time at which each user's debt is paid. @type {Map<string, number>} */
  #paidAt = new Map();
  #sweepAt = 0;
  /** The user who was charged last in each room. @type {WeakMap<RoomState, string>} */
  #payers = new WeakMap();
  #payer = "";
  /** Since when `#payer` is being charged. @type {number | undefined} */
  #since;
  #awaitsDrain = false;
  #contendedUntil = -Infinity;

  /** @param {Stalls} stalls */
  constructor(stalls) {
    this.#stalls = stalls;
  }

  get #spareTime() {
    return performance.now() - this.#charged;
  }

  /** Notes that a room is active, unless a greedy user is what keeps it busy. @param {RoomState} room is about to run a task */
  noteTask(room) {
    this.#settle();
    const user = this.#payers.get(room) ?? "";
    if (user === this.#payer) return;
    const now = this.#spareTime;
    if (this.#debtOf(user, now) < BURST_MS / 2) this.#contendedUntil = now + CONTENTION_MS;
  }

  /**
   * Charges a user from now until the next task, or until the thread returns to the event loop. That includes the microtasks of a handler,
   * in which an async schema does its work.
   * @param {string} user @param {RoomState} room
   */
  charge(user, room) {
    this.#settle();
    this.#payer = accountOf(user, room);
    this.#payers.set(room, this.#payer);
    this.#since = performance.now();
    if (this.#awaitsDrain) return;
    this.#awaitsDrain = true;
    process.nextTick(() => { // tasks run in microtasks, so this follows all of them
      this.#awaitsDrain = false;
      this.#settle();
    });
  }

  /** @param {string} user @param {number} now */
  #debtOf(user, now) {
    return Math.max((this.#paidAt.get(user) ?? 0) - now, 0);
  }

  #settle() {
    if (this.#since === undefined) return;
    const cost = performance.now() - this.#since, now = this.#since - this.#charged;
    const debt = Math.min(this.#debtOf(this.#payer, now), now < this.#contendedUntil ? Infinity : BURST_MS);
    this.#since = undefined;
    this.#charged += cost;
    this.#paidAt.set(this.#payer, now + Math.min(debt + cost, BURST_MS + MAX_WAIT_MS));

    if (now < this.#sweepAt) return;
    this.#sweepAt = now + SWEEP_MS;
    for (const [other, paidAt] of this.#paidAt) if (paidAt <= now) this.#paidAt.delete(other);
  }

  /** Returns the milliseconds for which a user's next handler must wait. @param {string} user @param {RoomState} room */
  delayFor(user, room) {
    const until = Math.min((this.#paidAt.get(accountOf(user, room)) ?? 0) - BURST_MS, this.#contendedUntil);
    return until > 0 ? Math.max(until - this.#spareTime, 0) : 0;
  }

  /** Blocks a room until a user's next handler may run, and the backend has a lease. @param {string} user @param {RoomState} room */
  async wait(user, room) {
    await this.#stalls.during(room, CAUSES.fairShare, this.#sleep(user, room));
    await room.awaitLease();
  }

  /** @param {string} user @param {RoomState} room */
  async #sleep(user, room) {
    for (let ms = this.delayFor(user, room); ms && room.runsHandlers; ms = this.delayFor(user, room)) await sleep(Math.ceil(ms));
  }
}

/**
 * A wait blocks the whole room. A room with other users therefore waits only for debt that was run up in it, while all the rooms that a user
 * has alone share one debt.
 * @param {string} user @param {RoomState} room
 */
function accountOf(user, room) {
  for (const session of room.sessions.present.keys()) if (session.user !== user) return `${room.api.id}\n${user}`;
  return user;
}
