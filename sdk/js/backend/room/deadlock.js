// Fails a wait that a room's handler awaits, although it can only end after that handler.
//
// A handler may also start such a wait and leave it to a callback, so the call itself proves nothing. But V8's async stack trace lists
// the functions that await a promise, and the room's task loop is among them only in a deadlock. Without such a trace, as in a minified
// bundle, the room just logs that a handler blocks it.

import { currentContext } from "./rejections.js";
/** @import { RoomState } from "./room.js" */

/** How often the waits of a running handler are checked. Most handlers return sooner, and so never pay for a stack trace. */
const CHECK_MS = 100;
const STACK_FRAMES = 100;
const TASK_LOOP = /^ +at async .*#runTasks /m;

export class DeadlockCheck {
  #room;
  #message;
  /** Wakes the waits that a running handler has started. @type {(() => void)[]} */
  #wakes = [];

  /** @param {RoomState} room @param {string} message of the error */
  constructor(room, message) {
    this.#room = room;
    this.#message = message;
  }

  /**
   * Works like `new Promise(start)`, but rejects if the room's running handler awaits the result.
   * @param {(resolve: (result: boolean) => void) => void} start
   */
  async wait(start) {
    const origin = currentContext()?.origin, { failures } = this.#room;
    const isInHandler = () => Boolean(origin) && origin === failures.running;
    /** @type {boolean | undefined} */
    let result;
    let wake = () => {};
    start((given) => {
      result ??= given;
      wake();
    });

    while (result === undefined) {
      await new Promise((resolve) => {
        wake = () => resolve(null);
        if (isInHandler()) this.#wakeLater(wake);
      });
      if (result === undefined && isInHandler() && isAwaitedByTaskLoop()) throw new Error(this.#message);
    }
    return result;
  }

  /** @param {() => void} wake */
  #wakeLater(wake) {
    this.#wakes.push(wake);
    if (this.#wakes.length > 1) return;
    setTimeout(() => this.#wakes.splice(0).forEach((each) => each()), CHECK_MS).unref();
  }
}

function isAwaitedByTaskLoop() {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = STACK_FRAMES;
  const { stack } = new Error();
  Error.stackTraceLimit = limit;
  return TASK_LOOP.test(String(stack));
}
