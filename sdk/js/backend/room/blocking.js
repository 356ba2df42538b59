// Enforces `functionTimeout` for code that blocks the event loop. docs/internals/design/crashes.md explains the rules.

import { writeSync } from "node:fs";
import { checkInteger } from "../checks.js";
import { encode } from "../codec.js";
import { handlerNumber, nameInLog } from "../handlers.js";
import { escapeControls } from "../log.js";
import { splitSessionKey } from "../sessions/key.js";
import { TRACE, TRACE_BLOCKING, TRACE_BLOCKING_CALL } from "../tunnel/bodies.js";
import { currentContext } from "./rejections.js";
import { cleanName } from "./slow-calls.js";
import { CAN_SAMPLE, watchdog } from "./watchdog.js";
/** @import { Session } from "../api.js" */
/** @import { Log } from "../backend.js" */
/** @import { Handler } from "../handlers.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Call } from "./trace.js" */

/**
 * One call of a handler or of background work. It stays the context of every promise and timer that the call starts.
 * @typedef {{ room: RoomState, handler: Handler, input?: Call, isPendingWork?: boolean, parent?: Origin }} Origin
 */
/** @typedef {{ origin?: Origin, name?: string }} Source */

const DEFAULT_LIMIT_MS = 15_000;
/** Ending the process pauses every room, so code may block this long even if `functionTimeout` is shorter. */
const MIN_LIMIT_MS = 5000;
/** How long a call blocks before it is reported. The node must hear of it before it gives up on a silent backend. */
const REPORT_MS = 1500;
/** The frames of the sampler itself, which are on top of the blocked stack, end with the inspector's script. */
const SAMPLER_FRAMES = /^[^]*?\n {4}at <anonymous>:1:\d+$/m;
const FRAME_OUTSIDE_NODE = /^ {4}at (?!.*\bnode:)/m;
const STACK_FRAMES = 25;

/** The session of the `room.runFor` that is on the stack. @type {Session | undefined} */
let actingFor;

/** @template T @param {Session} session @param {() => T} action */
export function runFor(session, action) {
  const outer = actingFor;
  actingFor = session;
  try {
    return action();
  } finally {
    actingFor = outer;
  }
}

/**
 * Returns the limit for the option `functionTimeout`, or undefined if that is off or this runtime cannot enforce it.
 * @param {number | undefined} option @param {Log} log
 */
export function blockingLimitOf(option, log) {
  const ms = option ?? DEFAULT_LIMIT_MS;
  if (ms === Infinity) return undefined;
  const timeout = checkInteger("functionTimeout", typeof ms === "number" ? Math.ceil(ms) : ms, 1, 2 ** 31 - 1);
  if (CAN_SAMPLE) return new BlockingLimit(timeout, log);

  if (option) log.warn("trunkline: functionTimeout cannot stop an endless loop here; that needs the main thread of Node.js, without --permission");
  return undefined;
}

/** Times the code that blocks one backend, tells the node which call it is, and has the watchdog end the process at the limit. */
export class BlockingLimit {
  #limit;
  #log;
  /** The sampled time of each call in this block. Code outside any room has the key undefined. @type {Map<Origin | undefined, { total: number, longest: number }>} */
  #times = new Map();
  /** @type {Source} */
  #last = {};
  /** @type {{ origin: Origin, user?: string, culprit: string } | undefined} */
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
    watchdog.add(this);
  }

  /** @param {number} ms */
  sample(ms) {
    // Between two microtasks, Node's own code has no context.
    const stack = blockedStack();
    this.#last = currentContext() ?? (FRAME_OUTSIDE_NODE.test(stack) ? {} : this.#last);
    const origin = this.#last.origin && outermost(this.#last.origin), { name } = this.#last, time = this.#times.get(origin) ?? { total: 0, longest: 0 };
    this.#times.set(origin, time);
    time.total += ms;
    time.longest = Math.max(time.longest, ms); // this gap is not counted, because it may be a garbage collection
    const left = Math.max(this.#limit - (time.total - time.longest), 0), blame = origin && new Blame(origin, name);

    const isReported = origin === this.#reported?.origin && blame?.user === this.#reported?.user;
    if (blame && time.total >= REPORT_MS && !isReported) {
      this.#reported = { origin, user: blame.user, culprit: String(blame) };
      origin.room.uplink.tunnel.reportBlocking(blame.encode(left));
    }
    if (left) return false;

    const advice = blame && !blame.isGuess ? "see 'trunkline rooms why'" : "run timers through room.every or room.do, so that the cluster can tell their room";
    const line = `trunkline: ${blame ?? "code outside any room"} has blocked the backend for ${this.#limit / 1000} s, so the process ends; ${advice}`;
    try {
      writeSync(2, `${escapeControls(line)}${stack}\n`); // a logger may need the event loop
    } catch { /* the process must end even if its stderr is full or closed */ }
    return true;
  }

  /** @param {unknown} cause */
  failed(cause) {
    this.#log.warn("trunkline: functionTimeout cannot stop an endless loop, because the watchdog's thread has failed:", cause);
  }

  recovered() {
    const time = this.#reported && this.#times.get(this.#reported.origin);
    if (time) this.#log.warn(`trunkline: ${this.#reported?.culprit} blocked all rooms of this backend for about ${Math.round(time.total / 1000)} s`);
    this.#times.clear();
    this.#last = {};
    this.#reported = undefined;
  }
}

/** @param {Origin} origin */
const isRunning = (origin) => Boolean(origin.isPendingWork) || origin.room.failures.running === origin;

/** Work counts as its starter's while that runs, because the starter may be the loop. @param {Origin} origin @returns {Origin} */
const outermost = (origin) => origin.parent && isRunning(origin.parent) ? outermost(origin.parent) : origin;

/** What the log and the node are told about blocking code. */
class Blame {
  user = actingFor?.user;
  #origin;
  #name;
  #isRunning;

  /** @param {Origin} origin @param {string} [name] of the innermost tracked function */
  constructor(origin, name) {
    const { failures } = origin.room;
    this.#origin = origin;
    this.#isRunning = isRunning(origin);
    /** Whether the code has outlived what started it. A timer or a connection may then serve other rooms too. */
    this.isGuess = !this.#isRunning && !failures.functions.depth;
    this.#name = cleanName(`${this.isGuess ? "a callback of " : ""}${name ?? nameInLog(origin.handler)}`);
  }

  toString() {
    return `${this.#name} of room ${this.#origin.room.label}`;
  }

  /**
   * Encodes the frames for the node. Code that runs after its handler, such as a view, is reported as `room.do`, because skipping the
   * handler's input would not keep it from running again. Code that runs for a session is reported as its `join`, which locks the user
   * out, because the client would send the cause again.
   * @param {number} left the milliseconds until the process ends
   */
  encode(left) {
    const { room, handler, input: { sender, index } = {} } = this.#origin;
    const frame = { type: TRACE, room: room.id, epoch: room.epoch }, code = this.#isRunning && handlerNumber(handler);
    const ownCall = code ? { code, index, ...sender && splitSessionKey(sender) } : { code: handlerNumber("do") };
    const call = this.user === undefined ? ownCall : { code: handlerNumber("join"), user: Buffer.from(this.user) };
    return Buffer.concat([
      encode({ ...frame, size: TRACE_BLOCKING_CALL, ...call }),
      encode({ ...frame, size: TRACE_BLOCKING, code: Number(this.isGuess), index: Math.ceil(left), user: Buffer.from(this.#name) }),
    ]);
  }
}

function blockedStack() {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = STACK_FRAMES;
  const { stack } = new Error();
  Error.stackTraceLimit = limit;
  return String(stack).replace(SAMPLER_FRAMES, "");
}
