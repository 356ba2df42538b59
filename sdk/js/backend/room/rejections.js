// Ties an unhandled rejection to the handler that has started its promise. Only a rejection that is about to end the process is taken,
// so the program's own listeners and --unhandled-rejections decide first.

import { AsyncLocalStorage } from "node:async_hooks";

/** @typedef {(error: unknown) => void} OnRejection */

/** All backends of the process share it. @type {AsyncLocalStorage<OnRejection | undefined>} */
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
 * Runs the SDK's own work. A handler may have caused it, but must not answer for the timers and connections that it creates.
 * @template T @param {() => T} call
 */
export function outsideHandlers(call) {
  return listeners.run(undefined, call);
}

/** Node calls it just before the listeners of "uncaughtException", and ends the process if there is none. @param {unknown} error @param {string} origin */
function intercept(error, origin) {
  const onRejection = listeners.getStore();
  if (!onRejection || origin !== "unhandledRejection") return;
  if (process.listenerCount("uncaughtException") > 0 || process.hasUncaughtExceptionCaptureCallback?.()) return;
  process.once("uncaughtException", () => outsideHandlers(() => onRejection(error)));
}
