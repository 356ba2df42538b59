// Ends a process that is blocked by a room which has already blocked another backend. The node tries such a room again and again, and a
// blocked process never exits, so no supervisor would bring these backends back.

import inspector from "node:inspector";
import { Worker } from "node:worker_threads";

const BEAT = 500, MISSED_BEATS = 30;
/** The worker ends after this many beats without a watched call. */
const IDLE_BEATS = 10;
/** The indexes of the two cells in shared memory: the count of beats that the main thread has missed, and whether a watched call runs. */
const MISSED = 0, WATCHES = 1;

// The script of the worker thread, which kills the process once a watched call has blocked the main thread for MISSED_BEATS beats. It
// counts its own beats instead of elapsed time, so it does not kill a process that was suspended as a whole.
const WORKER = `
const { workerData: cells } = require("node:worker_threads");
setInterval(() => {
  if (!Atomics.load(cells, ${WATCHES}) || Atomics.add(cells, ${MISSED}, 1) < ${MISSED_BEATS}) return;
  require("node:fs").writeSync(2, "trunkline: a room that has blocked another backend has blocked this one for ${BEAT * MISSED_BEATS / 1000} s, so the process ends; see 'trunkline rooms why'\\n");
  process.kill(process.pid, "SIGKILL");
}, ${BEAT});`;

class Watchdog {
  /** The memory shared with the worker, or undefined while no worker runs. @type {Int32Array | undefined} */
  #cells;
  #idleBeats = 0;

  /**
   * Lets the worker thread kill the process if the next handler, which the pending microtasks start, blocks it. The watch ends when that
   * handler first waits for something, because a later block may be another room's. A breakpoint looks like a block, so a process with a
   * debugger is not watched.
   */
  watchNextCall() {
    if (inspector.url()) return;

    this.#cells ??= this.#startWorker();
    this.#idleBeats = 0;
    const cells = this.#cells;
    if (!cells) return;

    Atomics.store(cells, WATCHES, 1);
    process.nextTick(() => Atomics.store(cells, WATCHES, 0));
  }

  #startWorker() {
    const cells = new Int32Array(new SharedArrayBuffer(8));
    let worker;
    try {
      worker = new Worker(WORKER, { eval: true, execArgv: [], workerData: cells });
    } catch {
      return undefined; // Node's permission model may forbid workers
    }
    worker.on("error", () => {}).unref();

    const timer = setInterval(() => {
      Atomics.store(cells, MISSED, 0);
      this.#idleBeats++;
      if (this.#idleBeats < IDLE_BEATS && !inspector.url()) return;
      clearInterval(timer);
      this.#cells = undefined;
      void worker.terminate();
    }, BEAT).unref();
    return cells;
  }
}

export const watchdog = new Watchdog();
