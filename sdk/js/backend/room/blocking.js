// Enforces `functionTimeout` for code that blocks the event loop. docs/internals/design/crashes.md explains the rules.

import { writeSync } from "node:fs";
import { encode } from "../codec.js";
import { handlerNumber, nameInLog } from "../handlers.js";
import { escapeControls } from "../log.js";
import { splitSessionKey } from "../sessions/key.js";
import { TRACE, TRACE_BLOCKING, TRACE_BLOCKING_CALL } from "../tunnel/bodies.js";
import { currentContext } from "./rejections.js";
import { cleanName } from "./tracked.js";
import { BEAT_MS, watchdog } from "./watchdog.js";
/** @import { Log } from "../backend.js" */
/** @import { Handler } from "../handlers.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Call } from "./trace.js" */

/**
 * One call of a handler or of background work. It stays the context of every promise and timer that the call starts.
 * @typedef {{ room: RoomState, handler: Handler, input?: Call }} Origin
 */

/** Ending the process pauses every room, so code may block this long even if `functionTimeout` is shorter. */
const MIN_LIMIT_MS = 5000;
/** How long after its first sample a call is reported. The node must hear of it before it gives up on a silent backend. */
const REPORT_MS = 1000;
/** The frames of the sampler itself, which are on top of the blocked stack, end with the inspector's script. */
const SAMPLER_FRAMES = /^[^]*?\n {4}at <anonymous>:1:\d+$/m;
const STACK_FRAMES = 25;

/** Times the code that blocks one backend, tells the node which call it is, and has the watchdog end the process at the limit. */
export class BlockingLimit {
  #limit;
  #log;
  /** How long the event loop has been blocked, counted in samples. */
  #clock = 0;
  /** When each call was first seen in this block. Code outside any room has the key undefined. @type {Map<Origin | undefined, number>} */
  #firstSeen = new Map();
  /** @type {{ origin: Origin, culprit: string } | undefined} */
  #reported;

  /** @param {number} timeout @param {Log} log */
  constructor(timeout, log) {
    this.#limit = Math.max(timeout, MIN_LIMIT_MS);
    this.#log = log;
  }

  /** @param {AbortSignal} signal ends the watch */
  start(signal) {
    if (signal.aborted) return;
    signal.addEventListener("abort", () => watchdog.delete(this));
    const canSample = watchdog.add(this);
    if (!canSample) this.#log.warn("trunkline: functionTimeout cannot stop an endless loop here; that needs the main thread of Node.js, with workers allowed");
  }

  sample() {
    const { origin, name } = currentContext() ?? {};
    this.#clock += BEAT_MS;
    if (!this.#firstSeen.has(origin)) this.#firstSeen.set(origin, this.#clock);
    const elapsed = this.#clock - (this.#firstSeen.get(origin) ?? 0), source = name ? cleanName(name) : origin ? nameInLog(origin.handler) : "";
    const culprit = origin ? `${source} of room ${origin.room.label}` : "code outside any room";

    if (origin && elapsed >= REPORT_MS && origin !== this.#reported?.origin) {
      this.#reported = { origin, culprit };
      origin.room.uplink.tunnel.reportBlocking(encodeReport(origin, source, Math.max(this.#limit - elapsed, 0)));
    }
    if (elapsed < this.#limit) return false;

    // A logger may need the event loop.
    const line = `trunkline: ${culprit} has blocked the backend for ${this.#limit / 1000} s, so the process ends; see functionTimeout and 'trunkline rooms why'`;
    try {
      writeSync(2, `${escapeControls(line)}${blockedStack()}\n`);
    } catch { /* the process must end even if its stderr is full or closed */ }
    return true;
  }

  recovered() {
    if (this.#reported) {
      this.#log.warn(`trunkline: ${this.#reported.culprit} blocked all rooms of this backend for about ${Math.round((this.#clock + BEAT_MS) / 1000)} s`);
    }
    this.#clock = 0;
    this.#firstSeen.clear();
    this.#reported = undefined;
  }
}

/**
 * Encodes the frames that name a blocking call. Code that has outlived its handler, such as a view or a timer, is reported as `room.do`,
 * because skipping the handler's input would not keep it from running again.
 * @param {Origin} origin @param {string} name @param {number} left the milliseconds until the process ends
 */
function encodeReport(origin, name, left) {
  const { room, handler, input: { sender, index } = {} } = origin, isRunning = handler === "work" || room.failures.running === origin;
  const frame = { type: TRACE, room: room.id, epoch: room.epoch }, code = isRunning && handlerNumber(handler);
  const call = code ? { code, index, ...sender && splitSessionKey(sender) } : { code: handlerNumber("do") };
  return Buffer.concat([
    encode({ ...frame, size: TRACE_BLOCKING_CALL, ...call }),
    encode({ ...frame, size: TRACE_BLOCKING, index: Math.ceil(left), user: Buffer.from(name) }),
  ]);
}

function blockedStack() {
  Error.stackTraceLimit = STACK_FRAMES;
  return String(new Error().stack).replace(SAMPLER_FRAMES, "");
}
