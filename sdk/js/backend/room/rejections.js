// Attributes an unhandled rejection to the handler that has started its promise. Only a rejection that is about to end the process is
// intercepted, so the program's own listeners and --unhandled-rejections take precedence.

import { AsyncLocalStorage } from "node:async_hooks";
/** @import { Origin } from "./blocking.js" */

/** @typedef {(error: unknown) => void} Attribute */
/** @typedef {(error: unknown, attribute?: Attribute) => void} OnRejection */
/** `name` is that of the innermost tracked function. @typedef {{ onRejection?: OnRejection, attribute?: Attribute, origin?: Origin, name?: string }} Context */

/**
 * Holds, for the async context of each handler, the function that gets its unhandled rejections. All backends of the process share it.
 * @type {AsyncLocalStorage<Context | undefined>}
 */
const listeners = new AsyncLocalStorage();
/** The errors that must not end the process, each with the function that reports it. @type {WeakMap<object, OnRejection>} */
const contained = new WeakMap();
let monitoring = false;

export const currentContext = () => listeners.getStore();

/**
 * Runs a function, and returns its result. A rejection that nothing handles, in the function or in anything that it starts, goes to
 * `onRejection`, unless the program has its own listeners for such errors.
 * @template T @param {OnRejection} onRejection @param {() => T} call @param {Origin} [origin]
 */
export function catchRejections(onRejection, call, origin) {
  if (!monitoring) process.on("uncaughtExceptionMonitor", intercept);
  monitoring = true;
  return listeners.run({ onRejection, origin }, call);
}

/**
 * Runs part of a handler. The handler's `onRejection` receives `attribute` with each rejection from that part.
 * @template T @param {Attribute} attribute @param {() => T} call @param {string} [name]
 */
export function attributeRejections(attribute, call, name) {
  const outer = listeners.getStore();
  return outer ? listeners.run({ onRejection: outer.onRejection, attribute, origin: outer.origin, name }, call) : call();
}

/**
 * Runs background work, which the watchdog must not take for the handler that has started it. That handler still gets its rejections.
 * @template T @param {Origin} origin @param {string} name @param {() => T} call
 */
export function runAs(origin, name, call) {
  return listeners.run({ ...listeners.getStore(), origin, name }, call);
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
 * Returns an error that goes to `report` if nothing catches it, instead of ending the process.
 * @param {Error} error @param {OnRejection} report
 */
export function contain(error, report) {
  contained.set(error, report);
  return error;
}

/**
 * Keeps a contained error, or an unhandled rejection that a handler has caused, from ending the process, by adding a one-time listener of
 * "uncaughtException" that reports it. Node calls this function just before those listeners, and ends the process if there are none. It
 * does nothing if the program has its own.
 * @param {unknown} error @param {string} origin
 */
function intercept(error, origin) {
  const { onRejection, attribute } = listeners.getStore() ?? {};
  const report = contained.get(/** @type {object} */ (error)) ?? (origin === "unhandledRejection" ? onRejection : undefined);
  if (!report) return;
  if (process.listenerCount("uncaughtException") > 0 || process.hasUncaughtExceptionCaptureCallback?.()) return;
  process.once("uncaughtException", () => outsideHandlers(() => report(error, attribute)));
}
