// Sizes what may be in flight to a distant receiver. internal/protocol/inflight has the same rules.

import { Queue } from "../collections/queue.js";

/** The size to which a window may grow. */
const MAX_WINDOW = 3 << 20;
/**
 * A receiver with a round trip below the minimum needs no larger window. One whose answers all take longer than the maximum is slow
 * rather than distant.
 */
const MIN_ROUND_TRIP_MS = 30, MAX_ROUND_TRIP_MS = 400;

/** Sums the bytes that a receiver has taken within a sliding period, and derives a window size from them. */
export class Deliveries {
  /** @type {Queue<{ at: number, size: number }>} */
  #recent = new Queue();
  #total = 0;

  /** Adds a delivery's bytes, drops those older than `ms`, and returns the remaining total. @param {number} size @param {number} ms */
  add(size, ms) {
    const now = performance.now();
    this.#recent.push({ at: now, size });
    this.#total += size;
    while (now - (this.#recent.peek()?.at ?? now) > ms) this.#total -= this.#recent.shift()?.size ?? 0;
    return this.#total;
  }

  /**
   * Records a delivery, and returns the new window size: twice the bytes that were delivered in the last round trip, at most MAX_WINDOW.
   * It counts at most MAX_ROUND_TRIP_MS as the round trip. For one below MIN_ROUND_TRIP_MS, it records nothing and returns 0.
   * @param {number} size @param {number} roundTrip
   */
  windowAfter(size, roundTrip) {
    if (roundTrip < MIN_ROUND_TRIP_MS) return 0;
    return Math.min(2 * this.add(size, Math.min(roundTrip, MAX_ROUND_TRIP_MS)), MAX_WINDOW);
  }
}

/** The size of a response's unacknowledged messages at which the backend waits, unless the window has grown. */
const RESPONSE_WINDOW = 512 << 10;
/** The most bytes that all HTTP responses of a tunnel together may have in flight beyond their own RESPONSE_WINDOW. */
const MAX_BORROWED = 8 << 20;
/** The bytes that each message counts in addition to its size, in a window that can grow. */
const MESSAGE_COST = 64;
/** The bytes that a response may have in flight before they count against MAX_BORROWED. It allows for one message beyond the window. */
const FREE = RESPONSE_WINDOW + (32 << 10) + MESSAGE_COST;

/**
 * The flow-control window of one HTTP response. It sums the bytes of the unacknowledged messages, which are numbered from 1, and says
 * when the sender must wait. If allowed, it grows for a distant receiver, and borrows from a budget that the tunnel's responses share.
 */
export class ResponseWindow {
  #uplink;
  #grows;
  #size = 0;
  #used = 0;
  #lastAcknowledged = 0;
  #roundTrip = Infinity;
  /** @type {Queue<{ cost: number, at: number }>} */
  #unacknowledged = new Queue();
  /** @type {Deliveries | undefined} */
  #deliveries;

  /** @param {{ overdraft: number, tunnel: { borrowed: number } }} uplink is told what the window borrows @param {boolean} grows */
  constructor(uplink, grows) {
    this.#uplink = uplink;
    this.#grows = grows;
  }

  get full() {
    return this.#used >= RESPONSE_WINDOW && (this.#used >= this.#size || this.#uplink.tunnel.borrowed >= MAX_BORROWED);
  }

  /** @param {number} size */
  sent(size) {
    const cost = this.#grows ? size + MESSAGE_COST : size;
    this.#unacknowledged.push({ cost, at: performance.now() });
    this.#use(cost);
  }

  /** @param {number} seq */
  acknowledged(seq) {
    let cost = 0, sentAt = 0;
    for (; this.#lastAcknowledged < seq; this.#lastAcknowledged++) {
      const message = this.#unacknowledged.shift();
      if (!message) break;
      cost += message.cost;
      sentAt = message.at;
    }
    this.#use(-cost);

    if (!cost || !this.#grows) return;
    this.#roundTrip = Math.min(this.#roundTrip, performance.now() - sentAt);
    this.#deliveries ??= new Deliveries();
    this.#size = this.#deliveries.windowAfter(cost, this.#roundTrip);
  }

  /** Gives this window's share of MAX_BORROWED back, so that the tunnel's other responses can use it. */
  close() {
    this.#use(-this.#used);
  }

  /** @param {number} change */
  #use(change) {
    const loan = this.#grows ? Math.max(this.#used + change, FREE) - Math.max(this.#used, FREE) : 0;
    this.#used += change;
    this.#uplink.overdraft += loan;
    this.#uplink.tunnel.borrowed += loan;
  }
}
