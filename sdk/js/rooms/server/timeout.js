// The `functionTimeout` option.

export class FunctionTimeout extends Error {
  name = "TimeoutError";
}

/** @param {any} value @returns {value is PromiseLike<unknown>} */
export const isThenable = (value) => typeof value?.then === "function";

/** Settles like `pending`, or rejects with a FunctionTimeout. @param {PromiseLike<unknown>} pending @param {number | undefined} ms */
export function withTimeout(pending, ms) {
  if (ms === undefined) return pending;
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new FunctionTimeout(`no result within the functionTimeout of ${ms} ms`)), ms).unref();
    Promise.resolve(pending).then(resolve, reject).then(() => clearTimeout(timer));
  });
}
