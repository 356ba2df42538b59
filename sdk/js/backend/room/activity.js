// Measures a room's ticks, and counts the exceptions that the room survives. The node asks for both when an operator looks at the room.
// sdk/activity.go is the twin of this file, and wire/activity.go describes the answer.

import { TRACE } from "../tunnel/bodies.js";
import { handlerNumber } from "../handlers.js";
/** @import { Frame } from "../codec.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Tunnel } from "../tunnel/tunnel.js" */
/** @import { TracedHandler } from "../handlers.js" */

/** The kinds of the Trace frames in which the node asks for a room's activity, and the backend answers. */
export const ASK_ACTIVITY = 12;
const ACTIVITY = 13;
/** The minimum length of a TickMeter's window. */
const WINDOW_MS = 2000;

/** @param {number} ms */
const micros = (ms) => Math.max(Math.round(ms * 1000), 0);

/** Counts the ticks of one call of `room.every`, and sums their running time, in the current time window and the one before it. */
export class TickMeter {
  /** When the last finished tick began, or at first when `room.every` was called. */
  #last;
  /** The previous and the current time window. Each has the number and the running time of the ticks that began after its `since`. */
  #previous;
  #current;

  /** @param {number} interval @param {number} now */
  constructor(interval, now) {
    this.interval = interval;
    this.#last = now;
    this.#previous = { since: now, ticks: 0, busy: 0 };
    this.#current = { since: now, ticks: 0, busy: 0 };
  }

  /** @param {number} start @param {number} end */
  ticked(start, end) {
    this.#last = start;
    this.#current.ticks++;
    this.#current.busy += end - start;

    if (start - this.#current.since < WINDOW_MS) return;
    this.#previous = this.#current;
    this.#current = { since: start, ticks: 0, busy: 0 };
  }

  /**
   * Returns four numbers: the tick interval, the count of recent ticks, the time that they span, and their running time. The times are in
   * microseconds.
   * @param {number} now
   */
  measure(now) {
    const overdue = Math.max(now - this.#last - this.interval, 0); // the wait for a tick that is not due yet must not lower the rate
    const span = this.#last - this.#previous.since + overdue;
    return [micros(this.interval), this.#previous.ticks + this.#current.ticks, micros(span), micros(this.#previous.busy + this.#current.busy)];
  }
}

/** Counts the exceptions after which a room has kept running, and keeps the handler and the time of the last one. */
export class SurvivedErrors {
  /** The tracked function that threw the last exception, or "". */
  lastFunction = "";
  #count = 0;
  #lastHandler = 0;
  #lastTime = 0;

  /** @param {TracedHandler} handler @param {string} [source] */
  add(handler, source = "") {
    this.lastFunction = source;
    this.#count++;
    this.#lastHandler = handlerNumber(handler);
    this.#lastTime = performance.now();
  }

  /** Returns the number of exceptions, the handler of the last one, and its age in microseconds. @param {number} now */
  measure(now) {
    return [this.#count, this.#lastHandler, this.#count && micros(now - this.#lastTime)];
  }
}

/**
 * Answers the node's request for a room's activity with a Trace frame, which has the measurements of the room's fastest ticker, its
 * survived exceptions, its dropped messages and its kind. The body is empty if the backend does not have the room.
 * @param {Tunnel} tunnel @param {Required<Frame>} question @param {RoomState} [room]
 */
export function reportActivity(tunnel, question, room) {
  const user = room ? encodeActivity(room) : Buffer.alloc(0);
  tunnel.send({ type: TRACE, size: ACTIVITY, room: question.room, epoch: question.epoch, user });
}

/** @param {RoomState} room */
function encodeActivity(room) {
  const { count, at } = room.dropped;
  return Buffer.concat([
    encodeFields(measure(room)),
    encodeName(room.failures.survived.lastFunction),
    encodeFields([count, count && micros(performance.now() - at)]),
    encodeName(room.kind.name),
  ]);
}

/** @param {string} name */
function encodeName(name) {
  const bytes = Buffer.from(name);
  return Buffer.concat([Buffer.of(bytes.length), bytes]);
}

/** @param {number[]} fields */
function encodeFields(fields) {
  const bytes = Buffer.alloc(8 * fields.length);
  for (const [i, field] of fields.entries()) bytes.writeBigUInt64BE(BigInt(field), 8 * i);
  return bytes;
}

/** @param {RoomState} room */
function measure({ tickers, failures }) {
  const now = performance.now();
  const [fastest] = [...tickers].filter(({ isIdle }) => !isIdle).map(({ meter }) => meter).sort((a, b) => a.interval - b.interval);
  return [...fastest?.measure(now) ?? [0, 0, 0, 0], ...failures.survived.measure(now)];
}
