// All rooms share one thread, and a call needs many turns of the event loop to commit. Yielding between messages is therefore not enough:
// a client whose every message blocks the thread would delay each of those turns.

import { setTimeout as sleep } from "node:timers/promises";
import { CAUSES } from "../room/stalls.js";
/** @import { RoomState } from "../room/room.js" */
/** @import { Stalls } from "../room/stalls.js" */

/** The user who was charged last in a room, and the last cost of each user in debt. @typedef {{ payer: string, costs: Map<string, number> }} Usage */

/** The handler time that a user who has been idle may take without waiting. */
const BURST_MS = 250;
/** Limits the wait after one very long handler, which may have been paused in a debugger. */
const MAX_WAIT_MS = 2000;
/** How long a room counts as active after a task. */
const CONTENTION_MS = 1000;
/**
 * A wait blocks the whole room. A room with other users therefore waits at most this many times as long as the user's last handler in it
 * took, so that debt from elsewhere cannot freeze it.
 */
const SHARED_ROOM_FACTOR = 32;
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
  /** @type {WeakMap<RoomState, Usage>} */
  #rooms = new WeakMap();
  /** The usage of the room that was charged last. @type {Usage} */
  #last = { payer: "", costs: new Map() };
  /** Since when that room's payer is being charged. @type {number | undefined} */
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
    const user = this.#rooms.get(room)?.payer ?? "";
    if (user === this.#last.payer) return;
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
    const usage = this.#rooms.get(room) ?? { payer: user, costs: new Map() };
    this.#rooms.set(room, usage);
    usage.payer = user;
    this.#last = usage;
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
    const { payer, costs } = this.#last, cost = performance.now() - this.#since, now = this.#since - this.#charged;
    const debt = Math.min(this.#debtOf(payer, now), now < this.#contendedUntil ? Infinity : BURST_MS);
    this.#since = undefined;
    this.#charged += cost;
    if (debt + cost > BURST_MS) costs.set(payer, cost);
    else costs.delete(payer);
    this.#paidAt.set(payer, now + Math.min(debt + cost, BURST_MS + MAX_WAIT_MS));

    if (now < this.#sweepAt) return;
    this.#sweepAt = now + SWEEP_MS;
    for (const [other, paidAt] of this.#paidAt) if (paidAt <= now) this.#paidAt.delete(other);
  }

  /** Returns the milliseconds for which a user's next handler must wait. @param {string} user */
  delayFor(user) {
    const until = Math.min((this.#paidAt.get(user) ?? 0) - BURST_MS, this.#contendedUntil);
    return until > 0 ? Math.max(until - this.#spareTime, 0) : 0;
  }

  /** Blocks a room until a user's next handler may run, and the backend has a lease. @param {string} user @param {RoomState} room */
  async wait(user, room) {
    await this.#stalls.during(room, CAUSES.fairShare, this.#sleep(user, room));
    await room.awaitLease();
  }

  /** @param {string} user @param {RoomState} room */
  async #sleep(user, room) {
    const isShared = room.api.sessions.some((session) => session.user !== user);
    const deadline = isShared ? performance.now() + SHARED_ROOM_FACTOR * (this.#rooms.get(room)?.costs.get(user) ?? 0) : Infinity;
    const left = () => Math.min(this.delayFor(user), deadline - performance.now());
    for (let ms = left(); ms > 0 && room.runsHandlers; ms = left()) await sleep(Math.ceil(ms));
  }
}
