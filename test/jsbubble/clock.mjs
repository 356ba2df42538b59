// Replaces the process's timers and clocks with ones that move only in `advance`. It must be loaded before the SDK. The mock timers of
// node:test would not do, because they leave out performance.now, and do not tell when the next timer is due.

import { syncBuiltinESMExports } from "node:module";
import { Socket } from "node:net";
import promises from "node:timers/promises";

const realImmediate = globalThis.setImmediate;
const IDLE_MS = 60_000;

let now = 0, origin = 0, immediates = 0;
/** Timers fire at multiples of this many milliseconds. */
let grain = 1;
/** The timers that are set, by the time at which they fire. @type {Map<number, Set<Timer>>} */
const timers = new Map();

class Timer {
  /** @param {() => void} action @param {number} ms @param {boolean} repeats */
  constructor(action, ms, repeats) {
    this.action = action;
    this.ms = ms >= 1 && ms < 2 ** 31 ? Math.trunc(ms) : 1; // as in Node
    this.repeats = repeats;
    this.due = 0;
    this.refresh();
  }

  refresh() {
    clear(this);
    this.due = Math.ceil((now + this.ms) / grain) * grain;
    timers.set(this.due, (timers.get(this.due) ?? new Set()).add(this));
    return this;
  }

  /** Does nothing if an earlier timer of the same instant has cleared or refreshed this one. */
  fire() {
    if (this.due > now || !timers.get(this.due)?.has(this)) return;
    if (this.repeats) this.refresh();
    else clear(this);
    this.action();
  }

  ref() {
    return this;
  }

  unref() {
    return this;
  }
}

/** @param {Timer | undefined} timer */
function clear(timer) {
  if (!timer) return;
  const others = timers.get(timer.due);
  others?.delete(timer);
  if (!others?.size) timers.delete(timer.due);
}

/** @param {() => void} action */
function immediate(action) {
  immediates++;
  realImmediate(() => {
    immediates--;
    action();
  });
}

/** @param {number} ms @param {unknown} value @param {{ signal?: AbortSignal }} options */
function sleep(ms, value, { signal } = {}) {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const abort = () => {
      clear(timer);
      reject(signal?.reason);
    };
    const timer = new Timer(() => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    }, ms, false);
    signal?.addEventListener("abort", abort, { once: true });
  });
}

/** @param {boolean} repeats @returns {(action: (...args: unknown[]) => void, ms: number, ...args: unknown[]) => Timer} */
const setter = (repeats) => (action, ms, ...args) => new Timer(() => action(...args), ms, repeats);

Object.assign(globalThis, { setTimeout: setter(false), setInterval: setter(true), clearTimeout: clear, clearInterval: clear, setImmediate: immediate });
Object.assign(promises, { setTimeout: sleep, setImmediate: () => new Promise((resolve) => immediate(() => resolve(undefined))) });
syncBuiltinESMExports();
Date.now = () => now;
performance.now = () => now - origin;

// The error is also thrown outside the caller, which would otherwise catch it and retry.
Socket.prototype.connect = () => {
  const error = new Error("a test in fake time dialed a real socket");
  realImmediate(() => { throw error; });
  throw error;
};

/** Resolves when the process has nothing to do but wait for timers. */
export async function idle() {
  do await new Promise((resolve) => realImmediate(resolve));
  while (immediates > 0);
}

/** Drops all timers, and sets the wall clock. The monotonic clock goes on. @param {number} time @param {number} newGrain */
export function reset(time, newGrain) {
  timers.clear();
  origin += time - now;
  now = time;
  grain = newGrain;
}

/** Sets the clocks, and fires the timers that are due. @param {number} time in Unix milliseconds */
export async function advance(time) {
  now = time;

  while (nextDue() <= now) {
    for (const timer of timers.get(nextDue()) ?? []) immediate(() => timer.fire());
    await idle();
  }
}

/** Moves the clocks without firing timers, as code that blocks the thread does. @param {number} ms */
export function block(ms) {
  now += ms;
}

/** Returns the time at which the process needs the next call of `advance`. */
export const nextDue = () => Math.min(now + IDLE_MS, ...timers.keys());
