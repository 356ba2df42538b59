/** @import { Uplink } from "./uplink.js" */

/** How long the other rooms leave the tunnel to a room whose messages were dropped. It covers the usual tick intervals. */
const TURN_MS = 150;

/**
 * Shares a congested tunnel evenly among the rooms that send unreliable messages. Rooms tick in a fixed order, so the same ones would always
 * find the tunnel full. A room that has sent in the current cycle therefore waits for those that could not.
 */
export class Turns {
  #cycle = 0;
  /** The last cycle in which each room has sent. @type {WeakMap<Uplink, number>} */
  #sentIn = new WeakMap();
  /** The rooms that have found the tunnel full in this cycle, and have not sent since. @type {Set<Uplink>} */
  #waiting = new Set();
  #waitUntil = 0;

  /** Reports whether a room may send its next round of messages. @param {Uplink} uplink @param {boolean} isCongested */
  take(uplink, isCongested) {
    if (this.#sentIn.get(uplink) === this.#cycle) {
      if (this.#waiting.size && performance.now() < this.#waitUntil) return false;
      if (this.#waiting.size) this.#waiting.clear();
      this.#cycle++;
    }

    if (isCongested) {
      this.#waiting.add(uplink);
      this.#waitUntil = performance.now() + TURN_MS;
      return false;
    }
    this.#waiting.delete(uplink);
    this.#sentIn.set(uplink, this.#cycle);
    return true;
  }
}
