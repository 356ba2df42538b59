import { TickMeter } from "./activity.js";
import { SharedPhase } from "./phases.js";
/** @import { Room } from "../api.js" */
/** @import { RoomState } from "./room.js" */

/** The longest delay of a timer. */
const MAX_INTERVAL_MS = 2 ** 31 - 1;

/**
 * The rooms whose ticks a test or a rehearsal steps, instead of a timer. Each has a function that takes over a new ticker.
 * @type {WeakMap<Room, (ticker: Ticker) => void>}
 */
export const steppedRooms = new WeakMap();

/** Runs the function of one `room.every` call at a fixed rate, as room tasks. It queues one tick at a time, and skips missed ones. */
export class Ticker {
  /** Whether the option `when` has skipped the last tick. */
  isIdle = false;
  #room;
  #interval;
  #action;
  #when;
  #needsCommits;
  #phase;
  #start = performance.now();
  #last = this.#start;
  /** The number of the next tick. Tick n is due n intervals after the start, so the rate does not drift. */
  #next = 0;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /**
   * @param {RoomState} room @param {number} interval @param {(elapsed: number) => unknown} action
   * @param {{ batch?: boolean, when?: () => boolean, needsCommits?: () => boolean }} [options]
   */
  constructor(room, interval, action, options) {
    const isBatched = options?.batch === true;
    if (typeof interval !== "number" || !(interval >= 1 && interval <= MAX_INTERVAL_MS)) {
      throw new RangeError(`invalid interval ${interval}: call room.every(ms, fn) with 1 to ${MAX_INTERVAL_MS} milliseconds`);
    }
    if (typeof action !== "function") throw new TypeError("missing function: call room.every(ms, fn)");

    this.#room = room;
    this.#interval = interval;
    this.#action = action;
    this.#when = options?.when;
    this.#needsCommits = options?.needsCommits;
    this.isBatched = isBatched;
    this.meter = new TickMeter(interval, this.#start);
    this.#phase = isBatched && room.canSend ? new SharedPhase(interval, this.#start) : undefined;
    this.#start = this.#phase?.start ?? this.#start;

    if (room.canSend) room.tickers.add(this);
    const takeOver = steppedRooms.get(room.api);
    if (takeOver) takeOver(this);
    else this.#schedule();
  }

  get interval() {
    return this.#interval;
  }

  /** Whether clients see the ticks ahead of their commits. An exception of `needsCommits` counts as true. */
  get runsAhead() {
    try {
      return !this.#needsCommits?.();
    } catch {
      return false;
    }
  }

  get isRunning() {
    return this.#room.runsHandlers && this.#room.tickers.has(this);
  }

  /**
   * Queues one tick that gets exactly the interval as its elapsed time, and resolves when it has run, or was skipped because the ticker or
   * the room has stopped. Tests and rehearsals use it.
   * @returns {Promise<void>}
   */
  step() {
    const room = this.#room;
    return new Promise((resolve) => room.enqueue(async () => {
      if (room.trace.on) await room.trace.begin("do");
      room.uplink.dropsStale = false;
      if (this.isRunning && this.#isWanted()) await room.failures.run("every", () => this.#action(this.#interval));
      resolve();
    }));
  }

  stop() {
    this.#room.tickers.delete(this);
    clearTimeout(this.#timer);
    this.#phase?.leave();
    if (this.isBatched) this.#room.wake(); // runs the waiting messages
  }

  #schedule() {
    if (!this.#room.tickers.has(this)) return;
    const age = performance.now() - this.#start;
    this.#next = Math.max(this.#next, Math.floor(age / this.#interval)) + 1; // a timer may fire a little early
    this.#timer = setTimeout(() => this.#room.enqueueTick(() => this.#tick()), Math.ceil(this.#next * this.#interval - age)).unref();
  }

  async #tick() {
    const room = this.#room;
    if (room.trace.on) await room.trace.begin("do");
    if (!this.isRunning) return;

    const now = performance.now(), elapsed = now - this.#last;
    const due = this.#start + this.#next * this.#interval;
    this.#last = now;
    this.isIdle = !this.#isWanted();
    if (this.isIdle) {
      this.meter = new TickMeter(this.#interval, now);
      return this.#schedule();
    }

    room.commits?.ticked(now - due);
    await room.failures.run("every", () => this.#action(elapsed));
    const end = performance.now();
    this.meter.ticked(now, end);
    room.fairShare.noteTick(now - due > this.#interval / 2 || end - due > this.#interval);
    this.#schedule();
  }

  /** An exception has no handler to fail, so it counts as true. */
  #isWanted() {
    try {
      return !this.#when || Boolean(this.#when());
    } catch {
      return true;
    }
  }
}
