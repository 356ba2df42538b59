// Fails a wait that a room's handler awaits, although it can only end after that handler.
//
// A handler may also start such a wait and leave it to a callback, so the call itself proves nothing. But V8's async stack trace lists
// the functions that await a promise, and the room's task loop is among them only in a deadlock. Without such a trace, as in a minified
// bundle, the handler is just reported as slow.

import { currentContext } from "./rejections.js";
/** @import { RoomState } from "./room.js" */

/** How often the waits of a running handler are checked. Most handlers return sooner, and so never pay for a stack trace. */
const CHECK_MS = 100;
const STACK_FRAMES = 100;
const TASK_LOOP = /^ +at async .*#runTasks /m;

/** @typedef {{ origin: unknown, hasEnded: boolean, settle: (result: boolean | Promise<boolean>) => void }} Wait */

export class DeadlockCheck {
  #room;
  #message;
  /** The waits of the last handler that has started any. @type {Wait[]} */
  #waits = [];
  #isCheckDue = false;

  /** @param {RoomState} room @param {string} message of the error */
  constructor(room, message) {
    this.#room = room;
    this.#message = message;
  }

  /**
   * Works like `new Promise(start)`, but rejects if the room's running handler awaits the result.
   * @param {(resolve: (result: boolean) => void) => void} start @returns {Promise<boolean>}
   */
  wait(start) {
    return new Promise((resolve) => {
      /** @type {Wait} */
      const wait = { origin: currentContext()?.origin, hasEnded: false, settle: resolve };
      this.#watch(wait);
      start((result) => {
        wait.hasEnded = true;
        wait.settle(result);
      });
    });
  }

  /** @param {Wait} wait */
  #isInHandler({ origin }) {
    return Boolean(origin) && origin === this.#room.failures.running;
  }

  /** @param {Wait} wait */
  #watch(wait) {
    if (!this.#isInHandler(wait)) return;
    if (this.#waits[0]?.origin === wait.origin) this.#waits.push(wait);
    else this.#waits = [wait];
    if (this.#isCheckDue) return;
    this.#isCheckDue = true;
    setTimeout(() => this.#checkAll(), CHECK_MS).unref();
  }

  #checkAll() {
    const waits = this.#waits.filter((wait) => !wait.hasEnded && this.#isInHandler(wait));
    this.#isCheckDue = false;
    this.#waits = [];
    for (const wait of waits) {
      const { settle } = wait;
      settle(this.#check(wait));
    }
  }

  /** Takes over a wait, so that its own stack trace lists whoever awaits that. @param {Wait} wait @returns {Promise<boolean>} */
  async #check(wait) {
    const rest = new Promise((resolve) => wait.settle = resolve);
    this.#watch(wait);
    await Promise.resolve().then(); // the wait's promise follows this one after a microtask
    if (!isAwaitedByTaskLoop()) return rest;
    wait.hasEnded = true;
    throw new Error(this.#message);
  }
}

function isAwaitedByTaskLoop() {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = STACK_FRAMES;
  const { stack } = new Error();
  Error.stackTraceLimit = limit;
  return TASK_LOOP.test(String(stack));
}
