// Attributes an unhandled rejection to the handler that has started its promise. Only a rejection that is about to end the process is
// intercepted, so the program's own listeners and --unhandled-rejections take precedence.

import { AsyncLocalStorage } from "node:async_hooks";

/** @typedef {(error: unknown) => void} Attribute */
/** @typedef {(error: unknown, attribute?: Attribute) => void} OnRejection */

/**
 * Holds, for the async context of each handler, the function that gets its unhandled rejections. All backends of the process share it.
 * @type {AsyncLocalStorage<{ onRejection: OnRejection, attribute?: Attribute } | undefined>}
 */
const listeners = new AsyncLocalStorage();
let monitoring = false;

/**
 * Runs a function, and returns its result. A rejection that nothing handles, in the function or in anything that it starts, goes to
 * `onRejection`, unless the program has its own listeners for such errors.
 * @template T @param {OnRejection} onRejection @param {() => T} call
 */
export function catchRejections(onRejection, call) {
  if (!monitoring) process.on("uncaughtExceptionMonitor", intercept);
  monitoring = true;
  return listeners.run({ onRejection }, call);
}

/**
 * Runs part of a handler. The handler's `onRejection` receives `attribute` with each rejection from that part.
 * @template T @param {Attribute} attribute @param {() => T} call
 */
export function attributeRejections(attribute, call) {
  const outer = listeners.getStore();
  return outer ? listeners.run({ onRejection: outer.onRejection, attribute }, call) : call();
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
 * Keeps an unhandled rejection that a handler has caused from ending the process, by adding a one-time listener of "uncaughtException"
 * that passes it to the handler's `onRejection`. Node calls this function just before those listeners, and ends the process if there are
 * none. It does nothing if the program has its own.
 * @param {unknown} error @param {string} origin
 */
function intercept(error, origin) {
  const { onRejection, attribute } = listeners.getStore() ?? {};
  if (!onRejection || origin !== "unhandledRejection") return;
  if (process.listenerCount("uncaughtException") > 0 || process.hasUncaughtExceptionCaptureCallback?.()) return;
  process.once("uncaughtException", () => outsideHandlers(() => onRejection(error, attribute)));
}
