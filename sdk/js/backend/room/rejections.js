// Attributes an unhandled rejection to the handler that has started its promise. Only a rejection that is about to end the process is
// intercepted, so the program's own listeners and --unhandled-rejections take precedence.

import { AsyncLocalStorage } from "node:async_hooks";

/** @typedef {(error: unknown) => void} OnRejection */

/** The current handler's listener, for all backends of the process. @type {AsyncLocalStorage<OnRejection | undefined>} */
const listeners = new AsyncLocalStorage();
let monitoring = false;

/**
 * Runs a function. A rejection that nothing handles, in the function or in anything that it starts, goes to `onRejection`.
 * @template T @param {OnRejection} onRejection @param {() => T} call
 */
export function catchRejections(onRejection, call) {
  if (!monitoring) process.on("uncaughtExceptionMonitor", intercept);
  monitoring = true;
  return listeners.run(onRejection, call);
}

/**
 * Runs the SDK's own work outside any handler's context. A handler may have triggered the work, but must not be blamed for rejections in
 * the timers and connections that the work creates.
 * @template T @param {() => T} call
 */
export function outsideHandlers(call) {
  return listeners.run(undefined, call);
}

/**
 * Passes a fatal rejection to its handler's listener. Node calls this function just before the listeners of "uncaughtException", and
 * ends the process if there are none.
 * @param {unknown} error @param {string} origin
 */
function intercept(error, origin) {
  const onRejection = listeners.getStore();
  if (!onRejection || origin !== "unhandledRejection") return;
  if (process.listenerCount("uncaughtException") > 0 || process.hasUncaughtExceptionCaptureCallback?.()) return;
  process.once("uncaughtException", () => outsideHandlers(() => onRejection(error)));
}
