import { Room } from "./room.js";
import type { StandardSchemaV1 } from "@standard-schema/spec";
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
export declare class RealtimeRoom extends Room {
}
/**
 * What `input` returns: a function of a real-time room that clients send values to, without a reply.
 * @template Value
 */
export declare class Input<Value> {
    schema: StandardSchemaV1<Value, any> | undefined;
    apply: (value: any) => unknown;
    /** Distinguishes the type from that of a call. @readonly */
    readonly isInput = true;
    /** @param {StandardSchemaV1<Value, any> | undefined} schema @param {(value: any) => unknown} apply */
    constructor(schema: StandardSchemaV1<Value, any> | undefined, apply: (value: any) => unknown);
}
export declare function input<Schema extends StandardSchemaV1>(schema: Schema, apply: (value: StandardSchemaV1.InferOutput<Schema>) => unknown): Input<StandardSchemaV1.InferInput<Schema>>;
export declare function input(apply: () => unknown): Input<undefined>;
