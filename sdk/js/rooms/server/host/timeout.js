// The `functionTimeout` option for async functions. @trunkline/backend enforces it for code that blocks the event loop.

import inspector from "node:inspector";
import { MAX_TIMEOUT_MS } from "../options.js";

const DEFAULT_TIMEOUT_MS = 15_000;
/** The most time that one beat of a function's timer stands for. */
const BEAT_MS = 1000;

export class FunctionTimeout extends Error {
  name = "TimeoutError";
}

/** @param {any} value @returns {value is PromiseLike<unknown>} */
export const isThenable = (value) => typeof value?.then === "function";

/** @param {unknown} ms */
export function checkFunctionTimeout(ms) {
  if (ms === undefined || ms === Infinity) return;
  if (typeof ms === "number" && ms >= 1 && ms <= MAX_TIMEOUT_MS) return;
  throw new RangeError(`invalid functionTimeout ${ms}: use 1 to ${MAX_TIMEOUT_MS} milliseconds, or Infinity for no limit`);
}

/**
 * Settles like `pending`, or rejects with a FunctionTimeout. Error trackers group those by their message, so it has the function's name.
 * It counts beats instead of elapsed time, which also passes while the process is suspended or another room blocks it.
 * @param {Promise<unknown>} pending @param {number | undefined} option @param {string} name
 */
export function withTimeout(pending, option, name) {
  const ms = option ?? DEFAULT_TIMEOUT_MS;
  if (ms === Infinity) return pending;
  return new Promise((resolve, reject) => {
    let beatsLeft = Math.ceil(ms / BEAT_MS);
    const timer = setInterval(() => {
      if (hasDebugger()) return;
      beatsLeft--;
      if (beatsLeft) return;
      clearInterval(timer);
      reject(new FunctionTimeout(`${name} exceeded the functionTimeout of ${ms} ms`));
    }, Math.ceil(ms / beatsLeft)).unref();
    /** @param {(value: unknown) => void} settle */
    const stopAnd = (settle) => (/** @type {unknown} */ value) => {
      clearInterval(timer);
      settle(value);
    };
    pending.then(stopAnd(resolve), stopAnd(reject));
  });
}

/** Reports whether the process accepts a debugger, which it may begin to do at any time. */
function hasDebugger() {
  if (process.versions.bun) return Boolean(process.env.BUN_INSPECT) || process.execArgv.some((flag) => flag.startsWith("--inspect"));
  try {
    return Boolean(inspector.url());
  } catch {
    return false; // Deno without --allow-sys
  }
}
