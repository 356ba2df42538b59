/** A client sends at most one packet per input and one per frame. These limits leave room for that, and for a burst after a stall. */
const PACKETS_PER_TICK = 4, BURST = 512;

/** Limits one session's packets, which would otherwise crowd the other players' inputs out of the room's queue. */
export class PacketBudget {
  #left = BURST;
  #time = performance.now();
  #tick;
  #tickEvery;

  /** @param {number} tick @param {number} tickEvery */
  constructor(tick, tickEvery) {
    this.#tick = tick;
    this.#tickEvery = tickEvery;
  }

  /** Reports whether a packet is within the limit. A paused room has time without ticks, and a test has ticks without time. @param {number} tick */
  take(tick) {
    const now = performance.now(), ticks = Math.max(tick - this.#tick, (now - this.#time) / Math.min(this.#tickEvery, 100));
    this.#left = Math.min(this.#left + PACKETS_PER_TICK * ticks, BURST) - 1;
    this.#time = now;
    this.#tick = tick;
    return this.#left >= 0;
  }
}
