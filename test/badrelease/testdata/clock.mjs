// Replaces the process's timers and clocks with ones that move only in `advance`. It must be loaded before the SDK. The mock timers of
// node:test would not do, because they leave out performance.now, and do not tell when the next timer is due.

import { syncBuiltinESMExports } from "node:module";
import promises from "node:timers/promises";

const realImmediate = globalThis.setImmediate;
const IDLE_MS = 60_000;

let now = 0, origin = 0, immediates = 0;
/** The timers that are set, in the order in which they fire. @type {Timer[]} */
const queue = [];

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
    this.due = now + this.ms;
    queue.splice(queue.findLastIndex((other) => other.due <= this.due) + 1, 0, this);
    return this;
  }

  ref() {
    return this;
  }

  unref() {
    return this;
  }
}

/** @param {Timer} timer */
function clear(timer) {
  const index = queue.indexOf(timer);
  if (index >= 0) queue.splice(index, 1);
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

/** Resolves when the process has nothing to do but wait for timers. */
export async function idle() {
  do await new Promise((resolve) => realImmediate(resolve));
  while (immediates > 0);
}

/** Sets the clocks, and fires the timers that are due. @param {number} time in Unix milliseconds */
export async function advance(time) {
  origin ||= time;
  now = time;

  while (queue[0]?.due <= now) {
    const timer = queue[0];
    if (timer.repeats) timer.refresh();
    else clear(timer);
    timer.action();
    await idle();
  }
}

/** Returns the time at which the process needs the next call of `advance`. */
export const nextDue = () => queue[0]?.due ?? now + IDLE_MS;
