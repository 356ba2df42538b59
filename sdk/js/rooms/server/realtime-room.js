// The building blocks of an action game: RealtimeRoom and input.

import { Room } from "./room.js";
/** @import { StandardSchemaV1 } from "@standard-schema/spec" */

/**
 * The base of a room for an action game. Its `tick` and its inputs run on plain objects, and must be synchronous. They are saved about once
 * a second, so a crash can undo that much play. Clients get their views on every tick, and never wait for the store. Calls and all other
 * functions work as in an optimistic `Room`.
 *
 * A class may set these fields:
 * - `tickEvery`: the milliseconds between two ticks, 50 by default. `tick` always gets this value as its elapsed time.
 * - `decimals`: how many decimal places clients get of the numbers in a view, by field name, such as `{ x: 1, y: 1 }`.
 * - `inputsPerPacket`: how many ticks of inputs a client sends together, 2 by default. With 1, inputs arrive a tick sooner, and cost more.
 */
export class RealtimeRoom extends Room {}

/**
 * What `input` returns: a function of a real-time room that clients send values to, without a reply.
 * @template Value
 */
export class Input {
  /** Distinguishes the type from that of a call. @readonly */
  isInput = true;

  /** @param {StandardSchemaV1<Value, any> | undefined} schema @param {(value: any) => unknown} apply */
  constructor(schema, apply) {
    this.schema = schema;
    this.apply = apply;
  }
}

/**
 * Declares an input of a `RealtimeRoom`, such as a stick's direction. Inputs run before a tick, in order, and on average at most once per
 * tick for each user. A value that fails the schema is dropped.
 * @template {StandardSchemaV1} Schema
 * @overload
 * @param {Schema} schema
 * @param {(value: StandardSchemaV1.InferOutput<Schema>) => unknown} apply
 * @returns {Input<StandardSchemaV1.InferInput<Schema>>}
 */
/**
 * Declares an input without a value, such as a jump.
 * @overload
 * @param {() => unknown} apply
 * @returns {Input<undefined>}
 */
/** @param {any} first @param {any} [second] */
export function input(first, second) {
  if (typeof first === "function" && !first["~standard"] && !first.length && second === undefined) return new Input(undefined, first);
  if (typeof second === "function" && typeof first?.["~standard"]?.validate === "function") return new Input(first, second);
  throw new TypeError("invalid input: write input(schema, (value) => …) with a Standard Schema, or input(() => …) without a value");
}
