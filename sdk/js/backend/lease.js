/**
 * A moment on two clocks. The monotonic clock stops while the machine is suspended, and the wall clock may be set back.
 * @typedef {{ monotonic: number, wall: number }} Moment
 */

/** @returns {Moment} */
export const now = () => ({ monotonic: performance.now(), wall: Date.now() });

/** The time for which the backend may run its rooms. It ends when either clock reaches the deadline. */
export class Lease {
  #monotonic = -Infinity;
  #wall = -Infinity;
  /** @type {Set<() => void>} */
  #waiting = new Set();

  /** @param {number} [grace] the milliseconds of the grace period for which the backend asks */
  constructor(grace = Infinity) {
    /** The limit for every grant. A node of an older release grants more, which would outlast the grace period at the next node. */
    this.longest = grace * 0.9;
  }

  get held() {
    return performance.now() < this.#monotonic && Date.now() < this.#wall;
  }

  /** Records a granted renewal. @param {Moment} sent when the backend asked for it @param {number} ms */
  extend(sent, ms) {
    this.#monotonic = sent.monotonic + ms;
    this.#wall = sent.wall + ms;
    for (const wake of this.#waiting) wake();
  }

  end() {
    this.#monotonic = -Infinity;
  }

  /** Resolves at the next renewal, or when the signal aborts. @param {AbortSignal} signal @returns {Promise<void>} */
  renewed(signal) {
    return new Promise((resolve) => {
      const wake = () => {
        this.#waiting.delete(wake);
        signal.removeEventListener("abort", wake);
        resolve();
      };
      this.#waiting.add(wake);
      signal.addEventListener("abort", wake);
    });
  }
}
