// Runs the work for all spectators of a process in short slices, with pauses between them, so that it cannot hold up any room's players.

import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

/** A slice ends at the first of these limits. */
const SLICE_MS = 1, SLICE_BYTES = 64 << 10;
/** The spectators' share of the thread's time. */
const MAX_SHARE = 0.25;
/** The spectators' share of the tunnel, 8 MiB per second. */
const BYTES_PER_MS = (8 << 20) / 1000;
/** Shorter pauses add up until they are worth a timer. */
const MIN_PAUSE_MS = 2;

/** The last slice in the queue. Each room has at most one there, so rooms take turns. @type {Promise<unknown>} */
let last = Promise.resolve();
/** When the slices so far are within both shares. */
let paidAt = 0;

/** The budget of one slice. */
export class Slice {
  start = performance.now();
  bytes = 0;

  get isOver() {
    return this.bytes >= SLICE_BYTES || performance.now() - this.start >= SLICE_MS;
  }
}

/** Queues a slice, and resolves when it has run. @param {(slice: Slice) => void} work adds what it sends to `slice.bytes` */
export function inSlice(work) {
  const done = last.then(() => runSlice(work));
  last = done.catch(() => {});
  return done;
}

/** @param {(slice: Slice) => void} work */
async function runSlice(work) {
  const pause = paidAt - performance.now();
  await (pause < MIN_PAUSE_MS ? nextTurn() : sleep(pause));

  const slice = new Slice();
  work(slice);
  await new Promise((resolve) => process.nextTick(resolve)); // streams write in microtasks, which have all run by then
  const cost = Math.max((performance.now() - slice.start) / MAX_SHARE, slice.bytes / BYTES_PER_MS);
  paidAt = Math.max(paidAt, slice.start) + cost;
}
