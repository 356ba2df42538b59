// The client's side of the workload.

/** @import { Hit } from "./targets.js" */

/** A prime, so that the calls visit every item before any repeats. Neighboring or repeated changes would flatter deltas. */
const STRIDE = 7919;
const TIMEOUT_MS = 60_000;

export class WrongResult extends Error {}

/** Calls one room, one call at a time, and checks each result. */
export class Caller {
  count = 0;

  /** @param {Hit} hit @param {number} items */
  constructor(hit, items) {
    this.hit = hit;
    this.items = items;
  }

  /** Calls until the given `performance.now()`, and at least once. Returns the latencies in milliseconds. @param {number} end */
  async callUntil(end) {
    const latencies = [];
    do {
      const start = performance.now(), result = await this.hit(++this.count * STRIDE % this.items);
      if (result !== this.count) throw new WrongResult(`call ${this.count} returned ${result}`);
      latencies.push(performance.now() - start);
    } while (performance.now() < end);
    return latencies;
  }
}

/** Rejects if work takes much longer than expected. @template T @param {string} what @param {number} expectedMs @param {Promise<T>} work @returns {Promise<T>} */
export function orTimeout(what, expectedMs, work) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`${what} timed out`)), expectedMs + TIMEOUT_MS);
    work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
