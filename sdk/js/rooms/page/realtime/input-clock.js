import { Backlog } from "./backlog.js";
import { checkInputs } from "./input-sender.js";
/** @import { StreamStart } from "../../shared/realtime/protocol.js" */
/** @import { InputSender } from "./input-sender.js" */

/** After a longer break, as in a hidden tab, the missed inputs are skipped. */
const MAX_CATCH_UP_TICKS = 4;
/** The clock adds no input while the room has yet to apply this much time's worth, and a packet. */
const MAX_AHEAD_MS = 1000;
/** A render loop that has not run for this long no longer drives the clock. */
const IDLE_LOOP_MS = 200;

/** Combines a client's inputs into one set per tick. A render loop drives it, or else a timer. */
export class InputClock {
  /** When the next tick's inputs are due, on the clock of `performance.now`. */
  dueAt = -Infinity;
  /** Counts the clock's ticks. */
  ticks = 0;
  /** Whether the last tick had to wait for the room. */
  isBlocked = false;
  backlog = new Backlog();
  #inputs;
  #send;
  /** The inputs that were sent one by one, until the next tick. @type {Record<string, unknown> | undefined} */
  #staged;
  #loopRanAt = -Infinity;
  #time = NaN;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {InputSender} inputs @param {() => void} send sends a packet */
  constructor(inputs, send) {
    this.#inputs = inputs;
    this.#send = send;
  }

  /** Adds inputs to the next tick. A later value replaces one until then. @param {StreamStart} settings @param {Record<string, unknown>} values */
  stage(settings, values) {
    this.#staged = checkInputs({ ...this.#staged, ...values });
    this.#runTimer(settings);
  }

  /** @param {StreamStart} settings @param {number} now @param {Record<string, unknown>} [held] */
  runLoop(settings, now, held) {
    this.#loopRanAt = performance.now();
    this.#slowDown(now);
    this.#addDue(settings, now, held);
  }

  stop() {
    clearTimeout(this.#timer);
    this.#staged = undefined;
  }

  /** @param {StreamStart} settings */
  #runTimer(settings) {
    const now = performance.now();
    clearTimeout(this.#timer);
    if (now - this.#loopRanAt > IDLE_LOOP_MS) {
      this.#slowDown(now); // first, so that time without inputs counts as lost
      this.dueAt = Math.max(this.dueAt, now - settings.tickEvery / 2);
      this.#addDue(settings, now);
    }
    if (this.#staged) this.#timer = setTimeout(() => this.#runTimer(settings), Math.max(this.dueAt - now, 4));
  }

  /** @param {number} now */
  #slowDown(now) {
    this.dueAt += this.backlog.pause(Math.max(now - this.#time || 0, 0), this.#inputs.newest);
    this.#time = now;
  }

  /** @param {StreamStart} settings @param {number} now @param {Record<string, unknown>} [held] */
  #addDue({ tickEvery, inputsPerPacket }, now, held) {
    const inputs = this.#inputs, isHeld = Object.keys(held ?? {}).length > 0;
    let mustSend = !isHeld;
    if (now - this.dueAt > MAX_CATCH_UP_TICKS * tickEvery) this.dueAt = now;
    for (; this.dueAt <= now; this.dueAt += tickEvery) {
      this.ticks++;
      this.isBlocked = inputs.isFull || inputs.pending.length >= MAX_AHEAD_MS / tickEvery + inputsPerPacket;
      if (!isHeld && !this.#staged || this.isBlocked) continue;
      inputs.add(checkInputs({ ...held, ...this.#staged }));
      mustSend ||= Boolean(this.#staged);
      this.#staged = undefined;
    }
    if (inputs.unsent >= (mustSend ? 1 : inputsPerPacket)) this.#send();
  }
}
