// Tells the node which handler of a room runs, so that the node can find a room that crashes its backends. The node turns that on for a
// while after a crash. `go doc ./wire` describes the frames, and sdk/trace.go is the twin of this file.

import { FEATURE_TRACE, TRACE } from "./bodies.js";
import { watch } from "./watchdog.js";
/** @import { Frame } from "./codec.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Tunnel } from "./tunnel.js" */

const START = 1, ASK = 2, END = 3, ON = 4, ON_ASKING = 5, GO = 6, GO_ON = 7, ALARM_FAILED = 8, SKIP = 9, FAILED = 10;
/** The handlers in the order of their numbers, from 1. */
const HANDLERS = /** @type {const} */ ([
  "create", "load", "join", "message", "leave", "request", "alarm", "save", "do", "release", "every", "disconnect", "reconnect", "rejoined",
]);

/** Resolves when the last handler that was announced on a tunnel has started. @type {WeakMap<Tunnel, Promise<void>>} */
const lastStarts = new WeakMap();

/** Reports whether a frame can precede the frame that loads its room. @param {Required<Frame>} frame */
export const precedesLoad = ({ size }) => size !== GO && size !== GO_ON;

/** The trace of one room. */
export class RoomTrace {
  /** Whether the room must call `begin` before each handler. An alarm needs the call in any case. */
  on = false;
  #room;
  #until = 0;
  #asks = false;
  /** The messages that have crashed backends, each as its number, a space and its session's key. @type {Set<string> | undefined} */
  #skipped;
  #failedAlarm = { time: 0, crashes: 0 };
  /** The tunnel that knows of a call which has not ended. @type {Tunnel | undefined} */
  #told;
  #endWait = () => {};
  #failed = false;

  /** @param {RoomState} room */
  constructor(room) {
    this.#room = room;
  }

  /** @param {Required<Frame>} frame */
  receive({ size: kind, index, code, client, user }) {
    if (kind === ON || kind === ON_ASKING) {
      this.on = true;
      this.#until = performance.now() + index;
      this.#asks = kind === ON_ASKING;
    } else if (kind === GO || kind === GO_ON) {
      this.#asks = kind === GO;
      this.#endWait();
    } else if (kind === ALARM_FAILED) {
      this.#failedAlarm = { time: index, crashes: code };
    } else if (kind === SKIP) {
      this.#skipped ??= new Set();
      this.#skipped.add(`${index} ${Buffer.from(client).toString("hex")}${user}`);
    }
  }

  /**
   * Announces a handler that is about to start. It waits, so the caller must check afterwards that the room is still its own.
   * @param {typeof HANDLERS[number]} handler
   * @param {{ client?: Uint8Array, user?: Uint8Array, index?: number }} [call]
   */
  async begin(handler, call) {
    this.end();
    const room = this.#room, { tunnel } = room.uplink;
    if (!(tunnel.features & FEATURE_TRACE)) return;
    this.#told = tunnel;
    if (performance.now() <= this.#until) watch(); // `on` lasts until the room has next been idle
    const frame = { type: TRACE, room: room.id, epoch: room.epoch, code: HANDLERS.indexOf(handler) + 1, ...call }, hadLease = !room.paused;
    if (this.#asks && room.canSend && !room.uplink.ended) {
      tunnel.send({ ...frame, size: ASK });
      await new Promise((resolve) => this.#endWait = () => resolve(null));
    }
    await writeInTurn(tunnel, { ...frame, size: START });
    if (hadLease && room.paused) await room.awaitLease();
  }

  /** Tells the node that the announced call has ended, or has not been made. It does nothing without such a call. */
  end() {
    this.#told?.send({ type: TRACE, size: END, room: this.#room.id, epoch: this.#room.epoch });
    this.#told = undefined;
  }

  /**
   * Tells the node which handler's failure is about to end the room. Later failures follow from the first one.
   * @param {typeof HANDLERS[number]} handler
   */
  reportFailure(handler) {
    const { id: room, epoch, uplink: { tunnel } } = this.#room;
    if (this.#failed || !(tunnel.features & FEATURE_TRACE)) return;
    this.#failed = true;
    tunnel.send({ type: TRACE, size: FAILED, room, epoch, code: HANDLERS.indexOf(handler) + 1 });
  }

  /** Ends the wait for the node's answer. Call it when the room has lost its tunnel or has left. */
  interrupt() {
    this.#endWait();
  }

  /** Ends a trace whose time has passed. Call it only when the room is idle, because a crash may wait behind a long backlog. */
  expire() {
    if (this.on && performance.now() > this.#until) this.on = this.#asks = false;
  }

  /** Reports whether a message has crashed backends, and must not reach the handler. @param {string} sessionKey @param {number} [seq] */
  skips(sessionKey, seq) {
    return Boolean(this.#skipped?.has(`${seq} ${sessionKey}`));
  }

  /** Returns how many backends the alarm with the given time has crashed. @param {number} time */
  crashesOf(time) {
    return time === this.#failedAlarm.time ? this.#failedAlarm.crashes : 0;
  }
}

/**
 * Resolves when a frame has left the process. Frames take turns, so that none announces a handler before the previous one has started.
 * @param {Tunnel} tunnel @param {Frame} frame
 */
async function writeInTurn(tunnel, frame) {
  const written = (lastStarts.get(tunnel) ?? Promise.resolve()).then(() => tunnel.sendNow(frame));
  lastStarts.set(tunnel, written.then(() => new Promise((resolve) => setImmediate(resolve))));
  await written;
}
