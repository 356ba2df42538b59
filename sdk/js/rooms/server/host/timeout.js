// The `functionTimeout` option.

export class FunctionTimeout extends Error {
  name = "TimeoutError";
}

/** @param {any} value @returns {value is PromiseLike<unknown>} */
export const isThenable = (value) => typeof value?.then === "function";

/**
 * Settles like `pending`, or rejects with a FunctionTimeout. Error trackers group those by their message, so it has the function's name.
 * @param {Promise<unknown>} pending @param {number | undefined} ms @param {string} name
 */
export function withTimeout(pending, ms, name) {
  if (ms === undefined) return pending;
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new FunctionTimeout(`${name} exceeded the functionTimeout of ${ms} ms`)), ms).unref();
    pending.then(resolve, reject).then(() => clearTimeout(timer));
  });
}
