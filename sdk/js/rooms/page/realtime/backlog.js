/** @import { FrameHeader, StreamStart } from "../../shared/realtime/protocol.js" */

/** Inputs that have waited in the room's queue for all this time are no buffer against jitter. It exceeds the room's own STANDING_MS. */
const WINDOW_MS = 600;
/** The input clock slows down by enough to drain them in this time, and by at least MIN_SLOWDOWN. */
const DRAIN_MS = 1200, MIN_SLOWDOWN = 0.2;
/** It keeps this much of its lead, up to a quarter of a tick. Inputs that arrive just before their tick would soon be late again. */
const MARGIN_MS = 50;

/** Finds out how many of a client's inputs stand in the room's queue, and how long the input clock must pause to drain them. */
export class Backlog {
  /** The queue's length after each recent tick. @type {number[]} */
  #lengths = [];
  #tick = NaN;
  /** How much time the clock has yet to lose. */
  #owedMs = 0;
  /** The share of its time that the clock loses meanwhile. */
  #slowdown = 0;
  /** Frames show the effect of the last slowdown once the room has a later input than this. */
  #settledAt = 0;

  /** @param {StreamStart} settings @param {FrameHeader} header */
  observe({ tickEvery, inputsPerPacket }, { tick, applied, received }) {
    if (tick === this.#tick || this.#owedMs || received <= this.#settledAt) return;
    this.#tick = tick;
    const lengths = this.#lengths, size = Math.max(Math.floor(WINDOW_MS / tickEvery), 2 * inputsPerPacket - 1);
    lengths.push(received - applied);
    if (lengths.length < size) return;

    this.#owedMs = Math.max(Math.min(...lengths) * tickEvery - Math.min(MARGIN_MS, tickEvery / 4), 0);
    this.#slowdown = Math.min(Math.max(this.#owedMs / DRAIN_MS, MIN_SLOWDOWN), 1);
    lengths.splice(0, this.#owedMs ? lengths.length : 1);
  }

  /** Returns how much of the elapsed time the clock must skip. @param {number} elapsed @param {number} newest the number of the client's last input */
  pause(elapsed, newest) {
    if (!this.#owedMs) return 0;
    const pause = Math.min(elapsed * this.#slowdown, this.#owedMs);
    this.#owedMs -= pause;
    this.#settledAt = newest;
    return pause;
  }
}
