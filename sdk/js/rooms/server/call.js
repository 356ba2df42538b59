// Declares the functions that pages may call. calls/client-calls.js runs them.

import { checkCount, checkOptions } from "./options.js";
/** @import { StandardSchemaV1 } from "@standard-schema/spec" */
/** @import { Refusal } from "../shared/errors.js" */

/** At most `calls` calls by one user within any `per` milliseconds. @typedef {{ calls: number, per: number }} RateLimit */
/**
 * The options of `call`.
 * @typedef {object} CallOptions
 * @property {boolean} [unsaved] the call may only read and send events, and causes no write to the store. A crash may lose or repeat it
 * @property {RateLimit} [rateLimit] further calls in its sliding window are refused with "rate-limited". Calls count when they run, and
 *   windows longer than a second are saved with the room. The refusals are committed too, so a limit does not reduce writes to the store
 */
/** @template Options @typedef {"rateLimit" extends keyof Options ? Refusal<"rate-limited"> : never} Limited */

/** Bounds the memory of a rate limit, which has the time of each call. */
const MAX_LIMITED_CALLS = 10_000;

/**
 * What `call` returns: a function of a room that pages may call, with the schema of its input.
 * @template Input @template Result
 */
export class Call {
  /** @param {StandardSchemaV1<Input, any> | undefined} schema @param {(input: any) => Result} run @param {CallOptions} [options] */
  constructor(schema, run, options = {}) {
    checkOptions("call", options, ["unsaved", "rateLimit"]);
    this.schema = schema;
    this.run = run;
    this.isUnsaved = Boolean(options.unsaved);
    this.rateLimit = options.rateLimit && checkRateLimit(options.rateLimit);
  }
}

/** Returns a copy, so that calls which share a constant are limited separately. @param {RateLimit} limit @returns {RateLimit} */
function checkRateLimit(limit) {
  checkOptions("rateLimit", limit, ["calls", "per"]);
  return { calls: checkCount("rateLimit.calls", limit.calls, MAX_LIMITED_CALLS), per: checkCount("rateLimit.per", limit.per) };
}

/**
 * Declares a function that pages may call. Its input has passed the schema, which may come from zod, valibot or any other library with
 * Standard Schema.
 * @template {StandardSchemaV1} Schema @template Result @template {CallOptions} [Options={}]
 * @overload
 * @param {Schema} schema
 * @param {(input: StandardSchemaV1.InferOutput<Schema>) => Result} run
 * @param {Options} [options]
 * @returns {Call<StandardSchemaV1.InferInput<Schema>, Result | Limited<Options>>}
 */
/**
 * Declares a function without input that pages may call.
 * @template Result @template {CallOptions} [Options={}]
 * @overload
 * @param {() => Result} run
 * @param {Options} [options]
 * @returns {Call<undefined, Result | Limited<Options>>}
 */
/** @param {any} first @param {any} [second] @param {CallOptions} [third] */
export function call(first, second, third) {
  const lacksInput = typeof first === "function" && !first["~standard"] && !first.length && typeof second !== "function";
  if (lacksInput) return new Call(undefined, first, second);
  if (typeof second === "function" && typeof first?.["~standard"]?.validate === "function") return new Call(first, second, third);
  throw new TypeError("invalid call: write call(schema, (input) => …) with a Standard Schema, or call(() => …) without input");
}
