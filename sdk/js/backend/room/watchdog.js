// Notices from a worker thread that the event loop is blocked, and ends the process if it stays blocked.
//
// Node cannot safely interrupt running code: terminating it skips `finally` blocks and discards every room's pending microtasks. But the
// inspector can run a function on top of the blocked stack, which shows whose code it is. That works only while JavaScript runs, so a
// process is never ended during a garbage collection.

import { randomUUID } from "node:crypto";
import inspector from "node:inspector";
import { Worker, isMainThread } from "node:worker_threads";

const BEAT_MS = 500;
/** How many beats a call may block the process after `watchNextCall`. */
const WATCHED_BEATS = 30;
/** The cells in shared memory: how many beats the event loop has missed, and whether a watched call runs. */
const MISSED = 0, WATCHES = 1;
/** Under Node's permission model, a sample aborts the process. */
export const CAN_SAMPLE = isMainThread && !process.versions.bun && !process.versions.deno && !process.permission;

// This is text so that it survives bundlers. It counts beats instead of elapsed time, which passes in a suspended process too.
const WORKER = `
const { parentPort, workerData: { cells, expression } } = require("node:worker_threads");
const kill = () => process.kill(process.pid, "SIGKILL");
let isSampling = false;
setInterval(() => {
  const missed = Atomics.add(cells, ${MISSED}, 1);
  if (!missed) return parentPort.postMessage(null);
  if (missed >= ${WATCHED_BEATS} && Atomics.load(cells, ${WATCHES})) {
    require("node:fs").writeSync(2, "trunkline: a room that has blocked another backend has blocked this one for ${BEAT_MS * WATCHED_BEATS / 1000} s, so the process ends; see 'trunkline rooms why'\\n");
    kill();
  }
  if (isSampling || !expression) return;
  isSampling = true;
  try {
    const session = new (require("node:inspector").Session)();
    session.connectToMainThread();
    session.post("Runtime.evaluate", { expression }, (error, reply) => setImmediate(() => {
      session.disconnect(); // an open session would delay the exit of the process
      isSampling = false;
      if (reply?.result?.value === true) kill();
    }));
  } catch {}
}, ${BEAT_MS});`;

/**
 * @typedef {object} Observer
 * @property {(ms: number) => boolean} sample runs on top of the blocked code, and returns true to end the process. `ms` is the time since
 *   the last sample: one beat, unless a native call or a garbage collection has delayed this one
 * @property {() => void} recovered runs whenever the event loop is turning
 * @property {(cause: unknown) => void} failed runs if the worker cannot start or has exited
 */

class Watchdog {
  /** The memory shared with the worker, or undefined while no worker runs. @type {Int32Array | undefined} */
  #cells;
  /** @type {Set<Observer>} */
  #observers = new Set();
  #isEnding = false;
  #missedAtSample = 1;

  /** Adds an observer, which requires CAN_SAMPLE. @param {Observer} observer */
  add(observer) {
    this.#observers.add(observer);
    this.#cells ??= this.#startWorker();
  }

  /** @param {Observer} observer */
  delete(observer) {
    this.#observers.delete(observer);
  }

  /**
   * Lets the worker kill the process if the next handler, which the pending microtasks start, blocks it. An observer's limit replaces this
   * watch. It ends when that handler first waits for something, because a later block may be another room's.
   */
  watchNextCall() {
    if (this.#observers.size || hasDebugger()) return;

    this.#cells ??= this.#startWorker();
    const cells = this.#cells;
    if (!cells) return;

    Atomics.store(cells, WATCHES, 1);
    process.nextTick(() => Atomics.store(cells, WATCHES, 0));
  }

  #sample() {
    if (this.#isEnding) process.exit(1); // the first process of a container ignores its own SIGKILL
    const missed = this.#cells ? Atomics.load(this.#cells, MISSED) : 0, ms = Math.max(missed - this.#missedAtSample, 0) * BEAT_MS;
    this.#missedAtSample = missed;
    this.#isEnding = !hasDebugger() && [...this.#observers].some((observer) => observer.sample(ms));
    return this.#isEnding;
  }

  #startWorker() {
    const cells = new Int32Array(new SharedArrayBuffer(8)), key = `trunkline.watchdog.${randomUUID()}`;
    const expression = CAN_SAMPLE && `globalThis[Symbol.for("${key}")]()`;
    let worker;
    try {
      // The worker must not run the modules that the program preloads, whether by a flag or by NODE_OPTIONS.
      worker = new Worker(WORKER, { eval: true, execArgv: [], env: {}, workerData: { cells, expression } });
    } catch (error) {
      this.#fail(error);
      return undefined;
    }
    Object.defineProperty(globalThis, Symbol.for(key), { value: () => this.#sample() });

    // A message shows that the event loop turns even if a test has replaced the timers.
    worker.on("error", (error) => this.#fail(error)).on("message", () => {
      Atomics.store(cells, MISSED, 0);
      this.#missedAtSample = 1;
      for (const observer of this.#observers) observer.recovered();
    }).unref();
    return cells;
  }

  /** @param {unknown} cause */
  #fail(cause) {
    this.#cells = undefined;
    for (const observer of this.#observers) observer.failed(cause);
  }
}

/** A breakpoint looks like a block, so a process that accepts a debugger is never ended. */
const hasDebugger = () => Boolean(inspector.url());

export const watchdog = new Watchdog();
